#!/usr/bin/env bash
# tinode-sdk 0.25.3 leaves the newest text of an edited message on the server when the user deletes the message. `delMessagesEdits` is
# meant to name a message with all its versions. But `topic.messages`, with which an app draws the chat, gives the newest edit the
# number of its original. Prints the numbers that the server is asked to delete, without and after drawing; fails when that changes.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm init -y >/dev/null
npm install --silent --no-audit --no-fund tinode-sdk@0.25.3 ws@8.23.0 >/dev/null 2>&1
cat > run.cjs <<'JS'
const { WebSocket, WebSocketServer } = require('ws')
const { Tinode } = require('tinode-sdk')
const [ts, from] = ['2026-01-01T00:00:00.000Z', 'usrAAAAAAAAAAB']
const asked = []
const server = new WebSocketServer({ host: '127.0.0.1', port: 0 })
server.on('connection', (socket) => {
  const say = (message) => socket.send(JSON.stringify(message))
  const ok = ({ id, topic }, params, code = 200) => say({ ctrl: { id, topic, code, text: 'ok', params, ts } })
  socket.on('message', (data) => {
    const { hi, login, sub, del } = JSON.parse(data)
    if (hi) ok(hi, { ver: '0.25', build: 'x' }, 201)
    if (login) ok(login, { user: from, authlvl: 'auth' })
    if (sub) {
      say({ data: { topic: sub.topic, from, seq: 1, ts, content: 'first text' } })
      say({ data: { topic: sub.topic, from, seq: 2, ts, content: 'something else' } })
      say({ data: { topic: sub.topic, from, seq: 3, ts, head: { replace: ':1' }, content: 'newest text' } })
      ok(sub)
    }
    if (del) {
      asked.push(del.delseq.flatMap(({ low, hi }) => Array.from({ length: (hi || low + 1) - low }, (_, i) => low + i)).join(' '))
      ok(del, { del: 1 })
    }
  })
})
server.on('listening', async () => {
  Tinode.setNetworkProviders(WebSocket, class {})
  Tinode.setDatabaseProvider({ deleteDatabase: () => { const request = {}; setImmediate(() => request.onsuccess?.({})); return request } })
  const tinode = new Tinode({ appName: 'x', host: `127.0.0.1:${server.address().port}`, apiKey: 'k', transport: 'ws', secure: false, persist: false })
  await tinode.connect()
  await tinode.loginBasic('a', 'b')
  for (const [name, isDrawn] of [['grpAAAAAAAAAAB', false], ['grpAAAAAAAAAAC', true]]) {
    const topic = tinode.getTopic(name)
    await topic.subscribe(topic.startMetaQuery().withData(undefined, undefined, 24).build())
    while (topic.maxMsgSeq() < 3) await new Promise((resolve) => setTimeout(resolve, 10))
    if (isDrawn) topic.messages(() => {})
    await topic.delMessagesEdits(1, true)
  }
  console.log(`not drawn: ${asked[0]}\ndrawn:     ${asked[1]}`)
  process.exit(asked[0] === '1 3' && !asked[1].includes('3') ? 0 : 1)
})
setTimeout(() => process.exit(1), 10_000)
JS
node run.cjs
