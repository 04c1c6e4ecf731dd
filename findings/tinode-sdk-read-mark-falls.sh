#!/usr/bin/env bash
# tinode-sdk 0.25.3 takes a message for the read mark of its author, even if that lowers the mark. History comes newest
# first. So after a page the mark is at the author's oldest message, and the user's own messages lose their tick: Ben has
# read up to 3, and `msgReadCount(2)` goes from 1 to 0. Prints mark and count before and after; fails when that changes.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm init -y >/dev/null
npm install --silent --no-audit --no-fund tinode-sdk@0.25.3 ws@8.23.0 >/dev/null 2>&1
cat > run.cjs <<'JS'
const { WebSocket, WebSocketServer } = require('ws')
const { Tinode } = require('tinode-sdk')
const ts = '2026-01-01T00:00:00.000Z'
const [ann, ben, topic] = ['usrAAAAAAAAAAB', 'usrAAAAAAAAAAC', 'grpAAAAAAAAAAD']
const acs = { want: 'JRWPS', given: 'JRWPS', mode: 'JRWPS' }
const server = new WebSocketServer({ host: '127.0.0.1', port: 0 })
server.on('connection', (socket) => {
  const say = (message) => socket.send(JSON.stringify(message))
  socket.on('message', (data) => {
    const { hi, login, sub, get } = JSON.parse(data)
    if (hi) say({ ctrl: { id: hi.id, code: 201, text: 'created', params: { ver: '0.25', build: 'x' }, ts } })
    if (login) say({ ctrl: { id: login.id, code: 200, text: 'ok', params: { user: ann, authlvl: 'auth' }, ts } })
    if (sub) say({ ctrl: { id: sub.id, topic, code: 200, text: 'ok', params: { acs }, ts } })
    if (get?.what === 'sub') say({ meta: { id: get.id, topic, ts, sub: [ann, ben].map((user) => ({ user, updated: ts, acs, read: 3, recv: 3 })) } })
    if (get?.what !== 'data') return
    for (const [seq, from] of [[3, ben], [2, ann], [1, ben]]) say({ data: { topic, from, ts, seq, content: 'text' } })
    say({ ctrl: { id: get.id, topic, code: 208, text: 'delivered', params: { what: 'data', count: 3 }, ts } })
  })
})
server.on('listening', async () => {
  Tinode.setNetworkProviders(WebSocket, class {})
  Tinode.setDatabaseProvider({ deleteDatabase: () => { const request = {}; setImmediate(() => request.onsuccess?.({})); return request } })
  const tinode = new Tinode({ appName: 'x', host: `127.0.0.1:${server.address().port}`, apiKey: 'k', transport: 'ws', secure: false, persist: false })
  await tinode.connect()
  await tinode.loginBasic('a', 'b')
  const team = tinode.getTopic(topic)
  const state = () => `mark ${team.subscriber(ben).read}, read by ${team.msgReadCount(2)}`
  await team.subscribe()
  await team.getMeta(team.startMetaQuery().withSub().build())
  const before = state()
  await new Promise((resolve) => {
    team.onAllMessagesReceived = resolve
    team.getMeta(team.startMetaQuery().withLaterData(24).build())
  })
  console.log(`before: ${before}; after: ${state()}`)
  process.exit(0)
})
JS
seen=$(node run.cjs | tail -1)
echo "tinode-sdk 0.25.3: $seen"
[ "$seen" = 'before: mark 3, read by 1; after: mark 1, read by 0' ]
