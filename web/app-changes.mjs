// What `collect.mjs` changes in the official Tinode web app. A change that no longer finds its place ends the build.

/** `text` with `by` for `old`. After an update of the package `old` may be gone: then somebody must look. */
export function replaced(text, old, by, times = 1) {
  if (text.split(old).length !== times + 1)
    throw new Error(`the web app has changed: it should hold ${old} ${times} times`)
  return text.replaceAll(old, () => by)
}

/** What the web app does for Firebase, `push.js` does for Web Push: `[of the app, ours]`. */
const pushChanges = [
  [
    '(Di()||"object"==typeof window.location&&"localhost"==window.location.hostname)&&void 0!==Be&&' +
      '"undefined"!=typeof navigator&&"undefined"!=typeof FIREBASE_INIT',
    'flotillaPush.isPossible',
  ],
  ['this.state.desktopAlertsEnabled&&this.initFCMessaging().catch(e=>{}),', ''],
  [
    'onTogglePushNotifications:this.toggleFCMToken',
    'onTogglePushNotifications:e=>flotillaPush.switched(this,e)',
  ],
  // A new password voids all tokens and subscriptions. The app overlooks the new token in the answer.
  [
    'updateAccountBasic(null,this.tinode.getCurrentLogin(),e)',
    'updateAccountBasic(null,this.tinode.getCurrentLogin(),e)' +
      '.then(e=>{flotilla.keepToken(this.tinode,e.params);flotillaPush.passwordChanged(this)})',
  ],
]

/** Logins and logouts pass `one-user.js` and `again.js`: `[of the app, ours]`. */
const userChanges = [
  [
    'handleLoginSuccessful(){',
    'handleLoginSuccessful(){flotilla.loggedIn(this,()=>this.enter())}' +
      'enter(){flotilla.app=this;flotillaPush.loggedIn(this);',
  ],
  ['this.setState(this.getBlankState()),e.then(', 'flotilla.loggedOut(e),!1&&e.then('],
  ['n&&this.handleLogout()', 'n&&flotilla.tokenRefused(this,n,e.message)'],
  // A list of chats that fails to come is no logout, which would end all tabs.
  [
    'this.tinode.disconnect(),localStorage.removeItem("auth-token"),',
    'if(flotilla.listsAgain(this,e))return this.handleError(e.message,"err");this.tinode.disconnect(),',
  ],
  ['console.warn("Login failed",e),', 'console.warn("Login failed",e),n&&flotilla.logInAgain(this,e),'],
]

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
  ['["topic","seq","ts","_status",', '["id","noecho","_key","_refused","topic","seq","ts","_status",'],
  // A message that was sent again may have come with the history meanwhile.
  ['objectStore("message").add(', 'objectStore("message").put('],
  // Messages that wait have high numbers of their own. The SDK took them for the last ones of the chat, so that it asked
  // for no later ones, and gave the next message the number of the first that waited.
  [
    'e.seq>this._maxSeq&&(this._maxSeq=e.seq),(e.seq<this._minSeq||0==this._minSeq)&&(this._minSeq=e.seq)',
    'e.seq>=o?(e._noForwarding=e._failed=!0,this._queuedSeqId=Math.max(this._queuedSeqId,e.seq+1)):' +
      '(this._maxSeq=Math.max(this._maxSeq,e.seq),(e.seq<this._minSeq||0==this._minSeq)&&(this._minSeq=e.seq))',
  ],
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

/** The SDK visited each number of a deleted range. A restore leaves out millions, and the page stood still: `[of the SDK, ours]`. */
const rangeChange = [
  'for(let s=e;s<t;s++)delete this._messageVersions[s];',
  'for(const s of Object.keys(this._messageVersions))s>=e&&s<t&&delete this._messageVersions[s];',
]

/** What the SDK kept of deleted messages; see also `deletions.js`: `[of the SDK, ours]`. */
const deletionChanges = [
  // To show an edit it gave it the number of its message, and then did not find it any more. Now a copy gets that number.
  ['return t?t.getLast():null}', 'const s=t?.getLast();return s?s._shown??={...s}:null}'],
  // It removed from the device only what the page had loaded.
  [
    'if(delete this._messageVersions[e],t>=0)return this._tinode._db.remMessages(this.name,e),',
    'if(delete this._messageVersions[e],this._tinode._db.remMessages(this.name,e),t>=0)return ',
  ],
  // It took the record of the last deletion for its number. So after a reload it never asked for later ones.
  ['e.target.result&&t(e.target.result.value)', 't(e.target.result?.value.clear)'],
  ['objectStore("dellog").add(', 'objectStore("dellog").put('],
  ['this.onData&&this.onData(),t))}delMessagesAll', 'flotilla.showRemoval(this),t))}delMessagesAll'],
  ['>0&&this.onData&&this.onData()}_all', '>0&&flotilla.showRemoval(this)}_all'],
]

/** The app made a new message of each that it sent again: `[of the app, ours]`. */
const againChange = [
  'retrySend(e){this.props.sendMessage(e.content,void 0,void 0,e.head).then(t=>{this.props.tinode.getTopic(this.state.topic).delMessagesList([e.seq],!0)})}',
  'retrySend(e){e._fatal=!1,this.props.tinode.getTopic(this.state.topic).publishMessage(e).catch(e=>this.props.onError(e.message,"err"))}',
]

/** "Retry" made another message of the content alone: `[of the app, ours]`. */
const retryChange = [
  'if(!s||!s.flushMessage(e.seq))return;const i=s.createMessage(e.content,!1);',
  'const old=s?.flushMessage(e.seq);if(!old)return;const i=flotilla.sameAgain(s,old);',
]

/** English texts that do not tell newcomers how to begin: `[of the app, ours]`. */
const textChanges = [
  ['List like email:alice@example.com, tel:17025550003...', 'Login name of a friend'],
  ['You have no chats', 'You have no chats yet.'],
  ['¯∖_(ツ)_/¯', 'Find a friend with the button above.'],
]

/** What stands in the field for the login name was the name of the button, "Sign in": `[of the app, ours]`. */
const loginChanges = [
  ['"login_prompt":"Anmelden"', '"login_prompt":"Benutzername"'],
  ['"login_prompt":"Connexion"', '"login_prompt":"Identifiant"'],
  ['"login_prompt":"تسجيل الدخول"', '"login_prompt":"اسم المستخدم"'],
]

/** The form said that a code was sent as soon as its request had ended, also with an error: `[of the app, ours]`. */
const resetChange = [
  'requestResetAuthSecret("basic",e,t)).catch(e=>{this.handleError(e.message,"err")})',
  'requestResetAuthSecret("basic",e,t)).catch(e=>new Promise(()=>this.handleError(e.message,"err")))',
]

/** Browsers let no `jörg@` into a field for e-mail, and `btoa` does not write UTF-8: `[of the app, ours]`. */
const codeAndAddress = '`${this.state.code}:${this.props.reqCredMethod}:${e}`'
const addressChanges = [
  ['type:"email",id:"inputEmail"', 'type:"text",inputMode:"email",id:"inputEmail"'],
  [`btoa(${codeAndAddress})`, `btoa(String.fromCharCode(...new TextEncoder().encode(${codeAndAddress})))`],
]

/** Each element of the app passes `accessibility.js`: `[of the app, ours]`. */
const elementChange = ['t.jsx=c,t.jsxs=c}', 't.jsx=t.jsxs=(e,t,s)=>c(e,flotilla.usable(e,t),s)}']

/** The app means to do so, but asks its styles in a way that browsers no longer answer: `[of the app, ours]`. */
const typingChange = [
  '"all"==window.getComputedStyle(this.messageEditArea).getPropertyValue("transition-property")',
  'flotilla.startsTyping()',
]

/** Whoever comes back sees no form to sign in while the app logs them in: `[of the app, ours]`. */
const returnChanges = [
  [
    'let s,i,n,a;return"contacts"==t?(',
    'let s,i,n,a;const back="login"==t&&flotilla.isReturning(this.props);return"contacts"==t?(',
  ],
  ['(s=e(Ai[t]),i=!1', '(s=back?flotilla.say("Connecting…"):e(Ai[t]),i=!1'],
  ['(Ys,{state:t,', '(Ys,{state:back?null:t,'],
  ['"login"===t?(0,js.jsx)(ni,', '"login"===t?back?null:(0,js.jsx)(ni,'],
]

/** Where the app gets the magnifiers of `search.js`: above the chats, and in the open chat beside its menu. */
const aboveChats =
  '(0,js.jsx)("a",{href:"#",onClick:e=>{e.preventDefault(),this.props.onNewTopic()}'
const besideMenu =
  '(0,h.jsx)("div",{children:(0,h.jsx)("a",{href:"#",onClick:this.handleContextClick,'

/** Below a message, before its author, the app gets the reactions of `reactions.js`. */
const belowMessage = 'r?(0,h.jsx)("div",{className:"author",'

/** A poll is drawn by `polls.js`, nobody edits its text, and its button stands beside the paper clip, with that of `later.js`: `[of the app, ours]`. */
const pollChanges = [
  ['className:i,children:[l,d]', 'className:i,children:[flotilla.pollContent(this.props)??l,d]'],
  ['e||t.push("menu_item_edit")', 'e||flotilla.pollIn(this.props)||t.push("menu_item_edit")'],
  [
    'children:"attach_file"})})]}):null',
    'children:"attach_file"})}),flotilla.pollButton(),flotilla.laterButton(this)]}):flotilla.laterButton(this)',
  ],
  // Files wait, too.
  ...['Image', 'Video', 'File', 'TheCard'].map((kind) => [
    `this.send${kind}Attachment.bind(this)`,
    `flotilla.sendsFile(this,this.send${kind}Attachment)`,
  ]),
]

/** `unreadable.js` stands around all that a message shows, with its poll and its attachments: `[of the app, ours]`. */
const unreadableChange = [
  '[flotilla.pollContent(this.props)??l,d]',
  'flotilla.guarded(flotilla.pollContent(this.props)??l,d)',
]

/**
 * If a call ends before the browser has opened microphone and camera, the app would leave them on until the page is closed:
 * `[of the app, ours]`.
 */
const isOver = 'if(!this.localRef.current)return this.stopTracks(e)'
const callChanges = [
  [
    '.getUserMedia(this.localStreamConstraints).then(e=>{this',
    `.getUserMedia(this.localStreamConstraints).then(e=>{${isOver};this`,
  ],
  [
    '.getUserMedia(this.localStreamConstraints)).then(e=>{let i;',
    `.getUserMedia(this.localStreamConstraints)).then(e=>{${isOver},new Promise(()=>{});let i;`,
  ],
]

/**
 * At each scroll the app looks which messages are seen, in a list with a place for each number. A message on its way has number
 * 268 million, so the page stood still for seconds: `[of the app, ours]`.
 */
const scrollChange = [
  'this.chatMessageRefs.every((a,n)=>',
  'Object.entries(this.chatMessageRefs).every(([n,a])=>',
]

/** `places.js` loads the messages that the app lacks: `[of the app, ours]`. */
const placeChanges = [
  // Whenever it has drawn a chat, as at each scroll.
  ['this.componentSetup(e,t)}', 'this.componentSetup(e,t),flotilla.fillChat(this)}'],
  // At a click on a quote.
  [
    'console.error("Unresolved message ref",e)',
    'flotilla.showMessage(this.state.topic,e,e).catch(e=>this.props.onError(e.message,"err"))',
  ],
]

/** In a group, "Delete for All" stands at one's own messages as well, whatever one's rights: `[of the app, ours]`. */
const ownMessageChange = [
  't&&t.isDeleter()){let i=t.isOwner()',
  't&&(t.isDeleter()||i.isGroupType()&&e.userFrom==this.props.myUserId)){let i=t.isOwner()',
]
/** A script of the app, as this page needs it. */
export function changedScript(file, original, version) {
  let text = original
  if (file === 'index.prod.js') {
    text = replaced(text, '"AQEAAAABAAD_rAp4DJh05a1HAwFT3A6K"', 'window.flotilla.apiKey')
    // The parts of the app lie beside this script, wherever a proxy has mounted it.
    text = replaced(text, '.p="/umd/"', '.p=new URL(".",document.currentScript.src).href')
    text = replaced(text, 'return e+".prod.js"', `return e+".prod.js?v=${version}"`)
    // On a page of `localhost` the app would look for its server at port 6060, whatever the page's own is.
    text = replaced(text, '||"localhost"==window.location.hostname?', '?')
    // The app takes its preview of a contact for the file, and could send none.
    text = replaced(text, '.readAsText(e)', '.readAsText(e.file??e)')
    text = replaced(text, '.auth||[])[0]||"email"', '.auth||[])[0]||flotilla.asksFor')
    const asked = 'Ts.Tinode.credential(i)'
    text = replaced(text, `cred:${asked}`, `cred:flotilla.withInvitation(${asked})`)
    for (const [old, by] of [...pushChanges, ...userChanges, ...returnChanges, retryChange, resetChange])
      text = replaced(text, old, by)
    text = replaced(text, ...elementChange)
    text = replaced(text, aboveChats, `flotilla.searchButton(!1),"\\xa0",${aboveChats}`)
  }
  // The package has this part a second time, for those who look for mistakes in it. No page loads that.
  if (text.includes('"topic-caption-panel"') && !text.includes('jsxDEV')) {
    const buttons = 'flotilla.searchButton(!0),flotilla.timerButton(this.state.topic)'
    text = replaced(text, besideMenu, `${buttons},${besideMenu}`)
    const first = 'this.chatMessageRefs=[],'
    text = replaced(text, first, `flotilla.chat=this,${first}`)
    text = replaced(text, ...againChange)
    text = replaced(text, ...scrollChange)
    for (const [old, by] of placeChanges) text = replaced(text, old, by)
    text = replaced(text, ...typingChange, 2)
    text = replaced(text, belowMessage, `flotilla.reactions(this.props),${belowMessage}`)
    for (const [old, by] of [...pollChanges, unreadableChange]) text = replaced(text, old, by)
  }
  if (text.includes(callChanges[0][0]) && !text.includes('jsxDEV'))
    for (const [old, by] of callChanges) text = replaced(text, old, by)
  if (file === 'tinode.prod.js')
    for (const [old, by] of [
      ...contactChanges,
      ...writtenChanges,
      ...refusalChanges,
      ...reactionChanges,
      ...onceChanges,
      ...tokenChanges,
      ...shapeChanges,
      ...deletionChanges,
      lettersChange,
      mergeChange,
      goneChange,
      patienceChange,
      returnSoonChange,
      rangeChange,
    ])
      text = replaced(text, old, by)
  if (text.includes('"password-reset-form"'))
    for (const [old, by] of addressChanges) text = replaced(text, old, by)
  if (text.includes('"message_delete_hard")')) text = replaced(text, ...ownMessageChange)
  for (const [old, by] of loginChanges) if (text.includes(old)) text = replaced(text, old, by)
  if (text.includes(textChanges[0][0]))
    for (const [old, by] of textChanges) text = replaced(text, old, by)
  return text
}
