// What `app-changes.mjs` changes in the SDK that comes with the web app.

/** What the app's SDK loses of contacts, which travel as vCards: `[of the SDK, ours]`. */
const contactChanges = [
  // Only in quoted-printable a line that ends with `=` goes on. Most pictures end so, and took the phone number with them.
  ['i.endsWith("=")?', 'i.endsWith("=")&&/^[^:]*QUOTED-PRINTABLE/i.test(i)?'],
  // iPhones write `item1.TEL` if somebody has named the number.
  ['[0].trim().toUpperCase()', '[0].trim().toUpperCase().replace(/^.*\\./,"")'],
  // Android writes `ENCODING=BASE64`, others `b`.
  ['"b"===r?', '/^b/.test(r)?'],
  // Not everybody says whether a number is for home or work.
  ['e.des.join(', '(e.des?.[0]?e.des:["other"]).join('],
  // A note may have several lines.
  [
    '`NOTE:${e.note}\\r\\n`',
    '`NOTE:${e.note.replace(/[\\\\,;]/g,"\\\\$&").replace(/\\r?\\n/g,"\\\\n")}\\r\\n`',
  ],
]

/** Letters of languages that put no space behind a link: it ends before them. */
const unspaced =
  '[\\p{sc=Hani}\\p{sc=Hira}\\p{sc=Kana}\\p{sc=Hang}\\p{sc=Thai}\\p{sc=Laoo}\\p{sc=Khmr}\\p{sc=Mymr}]'
const inLink = `(?!${unspaced})[-+&@#\\/%=~_|$?!:,.;*'[\\]\\p{L}\\p{M}\\p{N}]`
const lastOfLink = `(?!${unspaced})[+&@#\\/%=~_|$\\p{L}\\p{M}\\p{N}]`
const inBrackets = `\\((?:${inLink})*\\)`

/** What the SDK makes of a text that somebody has written: `[of the SDK, ours]`. */
const writtenChanges = [
  // A link ended at the first bracket, and at the first letter that English does not have.
  [
    '[-A-Z0-9+&@#\\/%=~_|$?!:,.]*[A-Z0-9+&@#\\/%=~_|$]/gi',
    `(?:${inLink}|${inBrackets})*(?:${lastOfLink}|${inBrackets})/giu`,
  ],
  // Code lost each `*`, `_` and `~` that could have marked something.
  [
    'h.sort((e,t)=>{const s=e.at-t.at;',
    '(h=h.filter(e=>!h.some(t=>"CO"==t.tp&&(t.at<e.at&&e.at<t.end||t.at<e.end&&e.end<t.end)))).sort((e,t)=>{const s=e.at-t.at;',
  ],
]

/** Where the SDK takes the text of a refusal, `refusals.js` says what it means: `[of the SDK, ours]`. */
const refusalChanges = [
  ['t.ctrl.code,t.ctrl,t.ctrl.text)', 't.ctrl.code,t.ctrl,flotilla.explain(t.ctrl))'],
  ['u(new h(e.ctrl.text,', 'u(new h(flotilla.explain(e.ctrl),'],
  ['d(new h(e.ctrl.text,', 'd(new h(flotilla.explain(e.ctrl),'],
]

/** The login token goes only to files of this cluster, as `connect.js` names them: `[of the SDK, ours]`. */
const tokenChanges = [
  [
    'if(l(e)){const t="scheme://host/",s=new URL(e,t);',
    'if(l(e)&&flotilla.fileAt(e)){const s=new URL(flotilla.fileAt(e));',
  ],
  ['e=s.toString().substring(t.length-1)', 'e=s.href'],
  // A download has the token in a header.
  [
    "if(!l(e))return void(n&&n(`The URL '${e}' must be relative, not absolute`));",
    'if(!(e=flotilla.fileAt(e)))return Promise.reject(new Error("it is not on this server"));',
  ],
  ['t.toString().substring(window.location.origin.length)', 't.href'],
]

/** What comes from the server passes `shapes.js`: `[of the SDK, ours]`. */
const shapeChanges = [
  ['let t=JSON.parse(e,c);t?(', 'let t=flotilla.inShape(JSON.parse(e,c));t?('],
  // One field that the SDK failed to read took the whole answer with it, also a list of chats.
  ['return new n(t);return t}', 'try{return new n(t)}catch{return}return t}'],
  // Chats, users and messages that an earlier page has stored on the device pass it, too.
  [
    'e.target.result.forEach(e=>{t.call(s,e)}),i(e.target.result)}}):disabled',
    'e.target.result.forEach(e=>{flotilla.inShape({meta:{desc:e,aux:e._aux}}),t.call(s,e)}),i(e.target.result)}}):disabled',
  ],
  ['r=r.concat(t)', 'r=r.concat(t.map(data=>flotilla.inShape({data}).data))'],
  [
    's.call(i,t.value),r.push(t.value)',
    's.call(i,t.value),r.push(flotilla.inShape({data:t.value}).data)',
  ],
]

/** The SDK counted the letters of a message again for each of its formats: `[of the SDK, ours]`. */
const lettersChange = ['s+a>D(t).length', 's+a>(n.letters??=D(t).length)']

/** The SDK merged descriptions into what a value inherits, which the whole page shares: `[of the SDK, ours]`. */
const mergeChange = ['e[s]=u(e[s],t[s])', 'e[s]=u(Object.hasOwn(e,s)?e[s]:void 0,t[s])']

/** What the app's SDK lacks for `reactions.js`: `[of the SDK, ours]`. */
const reactionChanges = [
  // From this version of the protocol on a client hears of reactions.
  [',ver:r,ua:', ',ver:"0.26",ua:'],
  [
    '["desc","sub","tags","cred","aux"].forEach',
    '["desc","sub","tags","cred","aux","react"].forEach',
  ],
]

/**
 * The SDK asked for the list of chats without saying since when, so it never heard which ones had gone while the page was
 * closed. They stayed in the list, and a click joined a group again that the user had left elsewhere. Now it asks for
 * everything since 1970, which includes them: `[of the SDK, ours]`.
 */
const goneChange = [
  'this._lastSubsUpdate=new Date(0)',
  'this._lastSubsUpdate=new Date("me"==this.name?1:0)',
]

/** So that `once.js` can say under which key a message goes, also after the page was loaded again: `[of the SDK, ours]`. */
const onceChanges = [
  ['{pub:e};return t&&(s.extra={', '{pub:e,extra:e._key};return t&&(s.extra={...e._key,'],
  ['["topic","seq","ts","_status",', '["id","noecho","_key","_tried","_refused","topic","seq","ts","_status",'],
  // A message that was sent again may have come with the history meanwhile.
  ['objectStore("message").add(', 'objectStore("message").put('],
  // Messages that wait have high numbers of their own. The SDK took them for the last ones of the chat, so that it asked
  // for no later ones, and gave the next message the number of the first that waited.
  [
    'e.seq>this._maxSeq&&(this._maxSeq=e.seq),(e.seq<this._minSeq||0==this._minSeq)&&(this._minSeq=e.seq)',
    'e.seq>=o?(e._noForwarding=e._failed=!0,this._queuedSeqId=Math.max(this._queuedSeqId,e.seq+1)):' +
      '(this._maxSeq=Math.max(this._maxSeq,e.seq),(e.seq<this._minSeq||0==this._minSeq)&&(this._minSeq=e.seq))',
  ],
  // Of more than 24 that waited, a later page loaded and sent only the last ones.
  ['l<=0||r.length<l?', 'l<=0||r.filter(e=>e.seq<0xfffffff).length<l?'],
  // The app notes a call that has failed as deleted. On each later page that took the place of what waited under its number.
  ['e.forEach(e=>{this._messages.put({seq:e.low,', 'e.forEach(e=>{e.low<o&&this._messages.put({seq:e.low,'],
  // An edit that waited was never sent, and a later page showed it as if it had been.
  ['this.messages(e,o,void 0,t)', 'this._messages.buffer.filter(e=>e.seq>=o&&!e._deleted).forEach(s=>e.call(t,s))'],
  ['_maybeUpdateMessageVersionsCache(e){', '_maybeUpdateMessageVersionsCache(e){if(e.seq>=o)return;'],
  // One that had failed stayed the latest in the list of chats, whatever was written behind it.
  ['getLast(e=>!e._deleted)', 'getLast(e=>!e._deleted&&!(e._failed&&e.ts<this.touched))'],
]

/**
 * The SDK gave an answer 5 s. On lines with longer ways, as by satellite or 2G, it began to connect again and again, and nobody
 * could log in: `[of the SDK, ours]`.
 */
const patienceChange = ['(new Date).getTime()-5e3', '(new Date).getTime()-3e4']

/** After an hour without the internet the SDK waited half an hour more: now 42 s at most. `[of the SDK, ours]`. */
const returnSoonChange = ['this.#i>=10?', 'this.#i>=4?']

/**
 * The SDK took the end of a connection that it had replaced for that of the new one. It forgot that one, and made a third. So it
 * went on whenever a node closed a forgotten one: `[of the SDK, ours]`.
 */
const replacedChange = [
  'Promise.resolve();this.#r.close(),',
  'Promise.resolve();this.#r.onclose=this.#r.onmessage=null,' +
    'this.#r.readyState&&this.onDisconnect?.(new h(w,503),503),this.#r.close(),',
]

/** The SDK visited each number of a deleted range. A restore leaves out millions, and the page stood still: `[of the SDK, ours]`. */
const rangeChange = [
  'for(let s=e;s<t;s++)delete this._messageVersions[s];',
  'for(const s of Object.keys(this._messageVersions))s>=e&&s<t&&delete this._messageVersions[s];',
]

const withoutEdits = (stays) => `for(const all of Object.values(this._messageVersions))all.filter(s=>${stays});`

/** What the SDK kept of deleted messages; see also `deletions.js`: `[of the SDK, ours]`. */
const deletionChanges = [
  // To show an edit it gave it the number of its message, and then did not find it any more. Now a copy gets that number.
  ['return t?t.getLast():null}', 'const s=t?.getLast();return s?s._shown??={...s}:null}'],
  // It removed from the device only what the page had loaded.
  [
    'if(delete this._messageVersions[e],t>=0)return this._tinode._db.remMessages(this.name,e),',
    'if(delete this._messageVersions[e],this._tinode._db.remMessages(this.name,e),t>=0)return ',
  ],
  // An edit that was deleted without its message went on showing.
  ['flushMessage(e){', `flushMessage(e){${withoutEdits('s.seq!=e')}`],
  ['flushMessageRange(e,t){', `flushMessageRange(e,t){${withoutEdits('s.seq<e||s.seq>=t')}`],
  // A message that waits may be stored already, and deleted.
  ['this.withDel(this.topic._maxSeq>0?', 'this.withDel(this.topic._maxSeq>0||this.topic.messageCount()>0?'],
  // It took the record of the last deletion for its number. So after a reload it never asked for later ones.
  ['e.target.result&&t(e.target.result.value)', 't(e.target.result?.value.clear)'],
  ['objectStore("dellog").add(', 'objectStore("dellog").put('],
  ['this.onData&&this.onData(),t))}delMessagesAll', 'flotilla.showRemoval(this),t))}delMessagesAll'],
  ['>0&&this.onData&&this.onData()}_all', '>0&&flotilla.showRemoval(this)}_all'],
]

const next = 'Math.max(0|this.clear,this._maxDel)+1'
// What others delete for themselves takes numbers, too. Without the question `deletions.js` would empty the chat at the next list.
const ifNext = (number) =>
  `${number}>${next}&&this._attached&&this.getMeta(this.startMetaQuery().withDel(this._maxDel+1).build()),` +
  `${number}==${next}&&(this.clear=${number}),${number}==this._maxDel+1&&this._maxDel++`

/**
 * The SDK asks for the deletions behind the highest number that it has seen. A notice or an own deletion hid earlier ones that it had
 * missed. Now only the next number counts, and the answer to that question. The device notes the same: `[of the SDK, ours]`.
 */
const missedChanges = [
  ['this._maxDel=Math.max(e,this._maxDel),this.clear=Math.max(e,this.clear)', ifNext('e')],
  [
    't.params.del>this._maxDel&&(this._maxDel=Math.max(t.params.del,this._maxDel),this.clear=Math.max(t.params.del,this.clear))',
    ifNext('t.params.del'),
  ],
  ['e.del&&this._processDel', 'e.del&&(this._maxDel=Math.max(e.del.clear,this._maxDel))&&this._processDel'],
  ['addDelLog(this.name,e,', 'addDelLog(this.name,this._maxDel,'],
  ['addDelLog(this.name,t.params.del,', 'addDelLog(this.name,this._maxDel,'],
]

/**
 * The SDK makes a chat of each name that it is asked for, as of a group that was just left. Without any rights, that counted as a
 * blocked contact: `[of the SDK, ours]`.
 */
const blockedChange = ['!i.isCommType()||t&&', '!i.isCommType()||i._new&&!i.acs.isJoiner()||t&&']

/** So that `memberships.js` can attach a chat without joining it: `[of the SDK, ours]`. */
const attachChange = ['s.tags&&(i.sub.set.tags=', 's.attachOnly&&(i.extra={attachOnly:!0}),s.tags&&(i.sub.set.tags=']

/** The SDK counted members who come, and none who go. Who had left stayed in the list, as if banned: `[of the SDK, ours]`. */
const memberChanges = [
  ['.then(t=>(delete this._users[e],', '.then(t=>(this._users[e]&&this.subcnt--,delete this._users[e],'],
  [
    'updated:new Date,acs:t.acs}',
    'updated:new Date,acs:t.acs,deleted:this.isGroupType()&&"N"==e.dacs?.want&&"N"==e.dacs.given||void 0}',
  ],
]

/** The SDK took a member's message for their read mark, also an earlier one. So history took ticks away: `[of the SDK, ours]`. */
const markChange = ['t[e.what]=e.seq,', 't[e.what]=Math.max(t[e.what]|0,e.seq),']

/**
 * The answer to a message may overtake the description of its chat, which then took the marks back: own messages counted as unread. Only
 * the list of chats may lower them, as after a restore: `[of the SDK, ours]`.
 */
const merging = 'this._tinode._db.updUser(this.name,e.public)),'
const ownMarksChange = [
  merging,
  `${merging}e._noForwarding||["seq","read","recv"].forEach(t=>e[t]<this[t]&&delete e[t]),`,
]

/** A description brings the numbers of a chat that somebody has joined, and nothing counted as unread: `[of the SDK, ours]`. */
const described = 'this._tinode._db.updTopic(this),"me"!==this.name'
const unreadChange = [described, `e.seq&&(this.unread=this.seq-(0|this.read)),${described}`]

/** If the list of chats said that a mark was lost, or was older than it, the open chat went on counting: `[of the SDK, ours]`. */
const lostMarkChange = ['(!s[e]||s[e]<t)', '(!s[e]||s[e]<t||this[e]<t)']

/** News of messages may overtake each other. The SDK took the last that came for the newest: `[of the SDK, ours]`. */
const newestChange = [
  'this.seq=0|e,t&&!this._tinode.isMe(t)||(this.read=this.read?Math.max(this.read,this.seq):this.seq,',
  'this.seq=Math.max(0|this.seq,0|e),t&&!this._tinode.isMe(t)||(this.read=Math.max(0|this.read,0|e),',
]

/** An own message that was scheduled leaves earlier ones unread. Its news looks like that of any other: `[of the SDK, ours]`. */
const ownNewsChange = [
  'case"msg":t._updateReceived(',
  'case"msg":!e.act&&e.seq>(0|t.read)+1&&this.getMeta(this.startMetaQuery().withOneSub(void 0,e.src).build()),t._updateReceived(',
]

/** What the SDK kept of a chat that the user is out of: `[of the SDK, ours]`. */
const outChanges = [
  // Its messages stayed on the device.
  ['this._tinode._db.markTopicAsDeleted(e.src,!0)', 'this._tinode._db.remTopic(e.src)'],
  // So did its deletions. Who comes back has again what they had deleted for themselves, and a later page hid that.
  ['["topic","subscription","message"],"readwrite");', '["topic","subscription","message","dellog"],"readwrite");' +
    'i.objectStore("dellog").delete(IDBKeyRange.bound([e,0],[e,Number.MAX_SAFE_INTEGER]));'],
  // History that came behind its end stayed in the chat that the app makes of the name.
  ['e&&e._routeData(t.data)', 'e&&!e._new&&e._routeData(t.data)'],
  // Late news brought it back into the list: only a question with a time is told that it is gone.
  ['withOneSub(void 0,e.src).build());const s=', 'withOneSub(new Date(1),e.src).build());const s='],
  // A list of members that came behind a ban gave the user their rights back.
  ['this._tinode.isMe(i.user)&&i.acs&&', 'this._tinode.isMe(i.user)&&i.acs&&(this._attached||!t)&&'],
]

/** A member whose rights changed counted as offline from then on: `[of the SDK, ours]`. */
const onlineChange = ['[{user:s,updated:', '[{user:s,online:t.online,updated:']

/** The SDK changed the rights that it knows before it asked the server, and a refusal left them so: `[of the SDK, ours]`. */
const rightsChanges = [
  ['}updateWant(', '}copy(){return new n(this)}updateWant('],
  [
    's.acs.updateGiven(t).getGiven():this.getAccessMode().',
    's.acs.copy().updateGiven(t).getGiven():this.getAccessMode().copy().',
  ],
]

export const sdkChanges = [
  ...contactChanges,
  ...writtenChanges,
  ...refusalChanges,
  ...reactionChanges,
  ...onceChanges,
  ...tokenChanges,
  ...shapeChanges,
  ...deletionChanges,
  ...missedChanges,
  ...memberChanges,
  ...outChanges,
  ...rightsChanges,
  lettersChange,
  mergeChange,
  goneChange,
  blockedChange,
  attachChange,
  patienceChange,
  returnSoonChange,
  replacedChange,
  rangeChange,
  markChange,
  newestChange,
  ownNewsChange,
  unreadChange,
  lostMarkChange,
  ownMarksChange,
  onlineChange,
]
