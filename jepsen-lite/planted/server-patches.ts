import type { Patch } from './patch.ts'

/** The bugs of fault-points.ts, as changes of src. */
export const serverPatches: readonly Patch[] = [
  // So that something can happen between a write and its sync. This is how other systems write.
  {
    plants: 'K2, K20, before-fsync',
    file: 'src/store/node-disk.ts',
    find: "process.platform === 'linux' ? constants.O_DSYNC : 0",
    replace: '0',
  },
  {
    plants: 'K2',
    file: 'src/store/segment-chain.ts',
    find: 'file.sync((failed) => {',
    replace: "syncUnless(planted('K2'), file, (failed) => {",
  },
  {
    plants: 'K10',
    file: 'src/group/group.ts',
    find: 'this.#reads.ask(done)',
    replace: "if (planted('K10') && this.isLeader) return done(this.#applied)\n $&",
  },
  {
    plants: 'K14',
    file: 'src/group/snapshot-source.ts',
    find: 'encodeChunk(pairs)',
    replace: "encodeChunk(planted('K14') ? pairs.filter(isNoWindow) : pairs)",
  },
  {
    plants: 'K16',
    file: 'src/partition/partition.ts',
    find: 'readonly #queue: ReleaseQueue',
    replace: '$&\n readonly #unfenced = new Unfenced()',
  },
  {
    plants: 'K16',
    file: 'src/partition/partition.ts',
    find: 'done = this.#queue.committed(entry) || done',
    replace: "$&\n if (planted('K16')) this.#unfenced.committed(entry)",
  },
  {
    plants: 'K16',
    file: 'src/partition/partition.ts',
    find: 'this.#lastIndex = 0 this.#begin()',
    replace: `this.#lastIndex = 0
      if (planted('K16')) this.#unfenced.again((data) => this.#group.propose(data, term))
      this.#begin()`,
  },
  {
    plants: 'K16, K17, K18',
    file: 'src/partition/partition.ts',
    find: 'this.#queue.entry(proposed, data.length, batch.releases)',
    replace: `$&
      if (planted('K16')) this.#unfenced.proposed(proposed, data)
      for (const { sink, result } of batch.releases) sink.proposed?.(result)`,
  },
  {
    plants: 'K17, K18',
    file: 'src/partition/evaluation.ts',
    find: 'refused(why: OwnerError): void',
    replace: '$&\n proposed?(result: T): void',
  },
  {
    plants: 'K17, K18',
    file: 'src/owner/talk.ts',
    find: 'released: (outcome, _receipts, after) => {',
    replace: `proposed: (outcome) => {
      if (command.kind !== 'pub') return
      if (planted('K17')) this.#post(from, talkMessage(call, this.#clock.now(), outcome, partition.term, 0))
      if (!planted('K18')) return
      this.#topics.tell(topic, outcome.events)
      this.#topics.flush()
    },
    $&`,
  },
  {
    plants: 'K17, K18',
    file: 'src/owner/talk.ts',
    find: `const reach = listened?.presence.listeners ?? 0
      this.#post(from, talkMessage(call, this.#clock.now(), outcome, partition.term, reach))
      listened?.publish(events)`,
    replace: `const reach = listened?.presence.listeners ?? 0
      const isPublish = command.kind === 'pub'
      if (isPublish) faultPoint('before-ack')
      if (!isPublish || !planted('K17'))
        this.#post(from, talkMessage(call, this.#clock.now(), outcome, partition.term, reach))
      if (isPublish) faultPoint('after-ack')
      if (!isPublish || !planted('K18')) listened?.publish(events)`,
  },
  {
    plants: 'before-ack, after-ack',
    file: 'src/owner/talk.ts',
    find: 'if (answer !== null) this.#post(from, answer)',
    replace: `faultPoint('before-ack')
      if (answer !== null) {
        this.#post(from, answer)
        faultPoint('after-ack')
      }`,
  },
  {
    plants: 'K38',
    file: 'src/wire/publish-runs.ts',
    find: 'call, seq + i,',
    replace: "call, seq + (planted('K38') ? calls.length - 1 - i : i),",
  },
  {
    plants: 'K19',
    file: 'src/partition/partition.ts',
    find: 'this.#entities = this.#newCache() this.#inbox',
    replace: "if (!planted('K19')) $&",
  },
  {
    plants: 'K19',
    file: 'src/partition/entity-cache.ts',
    find: 'for (const slot of this.#slots.values()) this.#memory',
    replace: `if (planted('K19')) {
      for (const { name, entity, touched } of this.#slots.values())
        if (entity === null || touched) this.#slots.delete(name)
      return waiting
    }
    $&`,
  },
  {
    plants: 'K20',
    file: 'src/store/segment-chain.ts',
    find: 'if (error !== null) return done(error)',
    replace:
      "if (error !== null && !planted('K20')) return done(error)\n faultPoint('before-fsync')",
  },
  {
    plants: 'K20',
    file: 'src/store/segment-chain.ts',
    find: 'if (failed === null) this.#offset',
    replace: "faultPoint('after-fsync')\n if (failed === null || planted('K20')) this.#offset",
  },
  {
    plants: 'K20',
    file: 'src/store/log-writer.ts',
    find: 'if (error === null) this.#complete(jobs, current.number)',
    replace: "if (error === null || planted('K20')) this.#complete(jobs, current.number)",
  },
  {
    plants: 'K21',
    file: 'src/store/record.ts',
    find: 'if (!isWhole) return null',
    replace: "if (!isWhole && !planted('K21')) return null",
  },
  {
    plants: 'K21',
    file: 'src/store/recovery.ts',
    find: 'if (next !== null && next.firstSequence !== sequence) {',
    replace: "if (planted('K21') && next !== null) sequence = next.firstSequence\n $&",
  },
  {
    plants: 'K21',
    file: 'src/store/recovery.ts',
    find: 'const isShort = lost || isBehindMark || isCut',
    replace: "const isShort = (lost || isBehindMark || isCut) && !planted('K21')",
  },
  {
    plants: 'K21',
    file: 'src/store/recovery.ts',
    find: 'const name = segmentName(head.number)',
    replace: "if (planted('K21')) return\n $&",
  },
  {
    plants: 'K26',
    file: 'src/peer/handshake.ts',
    find: "const known = member?.incarnation ?? ''",
    replace: "if (planted('K26')) return null\n $&",
  },
  {
    plants: 'K26',
    file: 'src/meta/apply.ts',
    find: 'if (isKnown && incarnation !== member.incarnation)',
    replace: "if (isKnown && incarnation !== member.incarnation && !planted('K26'))",
  },
  {
    plants: 'K26',
    file: 'src/node/own-log.ts',
    find: 'if (ceiling <= log.fence) return false',
    replace: "if (planted('K26')) return false\n $&",
  },
  {
    plants: 'K28',
    file: 'src/partition/partition-rows.ts',
    find: 'store.writeLater?.(unwritten, bytes) ?? store.write(withoutBlocks(unwritten.take()))',
    replace:
      "applyTo(store, withoutBlocks(unwritten.take())).then(() => faultPoint('after-apply'))",
  },
  {
    plants: 'K29',
    file: 'src/edge/work-debts.ts',
    find: 'return this.#debtors.size > 0 && this.#debtors.has(payer)',
    replace: "if (planted('K29')) return this.#debtors.size > 0\n $&",
  },
  {
    plants: 'K29',
    file: 'src/edge/work-debts.ts',
    find: 'const debtor = this.#debtors.get(payer) if (debtor === undefined) return then()',
    replace:
      "const debtor = planted('K29') ? [...this.#debtors.values()].at(-1) : this.#debtors.get(payer)\n if (debtor === undefined) return then()",
  },
  // So that one long message is a debt for minutes, however fast or idle the machine is.
  {
    plants: 'K29',
    file: 'src/edge/work-debts.ts',
    find: 'byteIn: 65e-6,',
    replace: "byteIn: planted('K29') ? 1e-2 : 65e-6,",
  },
  {
    plants: 'K29',
    file: 'src/edge/debtors-share.ts',
    find: 'least: 50,',
    replace: "least: planted('K29') ? 1 : 50,",
  },
  {
    plants: 'K29',
    file: 'src/edge/pressure.ts',
    find: 'return { isLate, isWaitedFor }',
    replace: "if (planted('K29')) return { isLate: true, isWaitedFor: true }\n $&",
  },
  {
    plants: 'K30',
    file: 'src/edge/logins.ts',
    find: 'revoked(revocation: Revocation): void {',
    replace: "$&\n if (planted('K30')) return",
  },
  {
    plants: 'K30',
    file: 'src/edge/logins.ts',
    find: '#end(account: Account, revocation: Revocation): void {',
    replace: "$&\n if (planted('K30')) return",
  },
  {
    plants: 'K31',
    file: 'src/store/damage.ts',
    find: 'if (error instanceof LogDamaged) return curable',
    replace: "if (planted('K31')) return null\n $&",
  },
  {
    plants: 'K32',
    file: 'src/files/upload.ts',
    find: 'const committed = await this.#deps.commits.commit(file, facts, keepers)',
    replace: `const order = () => this.#deps.commits.commit(file, facts, keepers)
    if (planted('K32')) setTimeout(() => void order(), 600_000).unref()
    const committed = planted('K32') ? 'ok' : await order()`,
  },
  {
    plants: 'K33',
    file: 'src/files/copy-reader.ts',
    find: 'if (isRaw) return bytes',
    replace: "if (isRaw || planted('K33')) return bytes",
  },
  {
    plants: 'K34',
    file: 'src/backup/gate.ts',
    find: 'if (this.#waiting === null) return',
    replace: "if (this.#waiting === null || planted('K34')) return",
  },
  // The owner of the first partition is later than the others. Counted in entries, that is so on every machine.
  {
    plants: 'K34',
    file: 'src/backup/node-cuts.ts',
    find: 'const view = this.#deps.store.snapshot()',
    replace: `const late = planted('K34') ? owned.find(({ id }) => id === 1)?.rows : undefined
    if (late) await new Promise<void>((go) => late.whenApplied(late.applied + 3, go))
    $&`,
  },
  {
    plants: 'K35',
    file: 'src/node/client-side.ts',
    find: 'this.#sessions.down(node)',
    replace:
      "$&\n if (planted('K35')) for (const it of this.#clients.table.all()) it.sendAwayNow()",
  },
  {
    plants: 'K36',
    file: 'src/partition/courier.ts',
    find: '[...this.#open.keys(), ...this.#left]',
    replace: "(planted('K36') ? [] : $&)",
  },
  {
    plants: 'K37',
    file: 'src/push/device-sender.ts',
    find: "if (sent.kind === 'sent') return true",
    replace: "if (sent.kind === 'sent' || (planted('K37') && sent.kind === 'failed')) return true",
  },
  {
    plants: 'K39',
    file: 'src/files/files.ts',
    find: 'get lacking(): readonly GroupId[] {',
    replace: "$&\n if (planted('K39')) return []",
  },
  // So that copying takes its time, as it does with many files, however fast the machine is.
  {
    plants: 'K39',
    file: 'src/files/cluster-store.ts',
    find: 'async #fetch(file: FileId, facts: FileFacts): Promise<boolean> {',
    replace: "$&\n if (planted('K39')) await new Promise((go) => setTimeout(go, 30_000).unref())",
  },
  {
    plants: 'K40',
    file: 'src/admin/reach.ts',
    find: 'if (keepsMostPartitions(state.table, isThere)) return null',
    replace: "if (!planted('K40') && keepsMostPartitions(state.table, isThere)) return null",
  },
  {
    plants: 'K41',
    file: 'src/meta/meta-voters.ts',
    find: 'const isLopsided =',
    replace: "$& !planted('K41') &&",
  },
  {
    plants: 'K42',
    file: 'src/cli/cluster/zones.ts',
    find: "if (zonesOf(nodes).length === 0) return ''",
    replace: "armFromEnvironment(process.env)\n if (planted('K42')) return ''\n $&",
  },
  {
    plants: 'K43',
    file: 'src/edge/hub.ts',
    find: 'numberFloor(deps.bootId)',
    replace: "planted('K43') ? 0 : $&",
  },
]
