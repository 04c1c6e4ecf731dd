// What `collect.mjs` changes in the official Tinode web app. A change that no longer finds its place ends the build.
import { sdkChanges } from './sdk-changes.mjs'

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

/** Logins and logouts pass `one-user.js`, `sign-in.js` and `again.js`: `[of the app, ours]`. */
const userChanges = [
  [
    'handleLoginSuccessful(){',
    'handleLoginSuccessful(){flotilla.loggedIn(this,()=>this.enter())}' +
      'enter(){flotilla.app=this;flotillaPush.loggedIn(this);',
  ],
  ['this.setState(this.getBlankState()),e.then(', 'flotilla.loggedOut(e),!1&&e.then('],
  ['handleHashRoute(){', 'handleHashRoute(){if(flotilla.putsLinkAside(this))return;'],
  ['n&&this.handleLogout()', 'n&&flotilla.tokenRefused(this,n,e.message)'],
  // A list of chats that fails to come is no logout, which would end all tabs.
  [
    'this.tinode.disconnect(),localStorage.removeItem("auth-token"),',
    'if(flotilla.listsAgain(this,e))return this.handleError(e.message,"err");this.tinode.disconnect(),',
  ],
  ['console.warn("Login failed",e),', 'console.warn("Login failed",e),n&&flotilla.logInAgain(this,e),'],
]

/** The app made a new message of each that it sent again: `[of the app, ours]`. */
const againChange = [
  'retrySend(e){this.props.sendMessage(e.content,void 0,void 0,e.head).then(t=>{this.props.tinode.getTopic(this.state.topic).delMessagesList([e.seq],!0)})}',
  'retrySend(e){e._fatal=!1,this.props.tinode.getTopic(this.state.topic).publishMessage(e).catch(e=>this.props.onError(e.message,"err"))}',
]

/**
 * The view attaches its chat when the app becomes "ready". If the list of chats was drawn between two connections, that was too early,
 * and did not happen again: `[of the app, ours]`.
 */
const unlessReady = 'this.state.ready||'
const readyChange = [unlessReady, `${unlessReady}flotilla.app&&!this.tinode.isAuthenticated()||`]

/** A message that attaches its chat went behind those that were written meanwhile: `[of the app, ours]`. */
const firstChange = ['s._sending||s.seq==t.seq||', 's._sending||s==t&&(a.length>1||n?.webrtc)||']

/** A file was never sent if its chat could not be attached at "Send". `uploads.js` waits for that: `[of the app, ours]`. */
const offlineChange = [
  'a.push(s)}return e.publishDraft(',
  'a.push(i?s.catch(e=>{if(![429,503,504].includes(e.code))throw e}):s)}return e.publishDraft(',
]

/** The app failed at news of a chat that it does not have, as at each invitation: `[of the app, ours]`. */
const strangerChange = ['tnMeContactUpdate(e,t){', 'tnMeContactUpdate(e,t){if(!t)return;']

/** "Retry" made another message of the content alone: `[of the app, ours]`. */
const retryChange = [
  'if(!s||!s.flushMessage(e.seq))return;const i=s.createMessage(e.content,!1);',
  'const old=s?.flushMessage(e.seq);if(!old)return;const i=flotilla.sameAgain(s,old);',
]

/** The app failed at a call that was refused, and went on as if it rang: `[of the app, ours]`. */
const refusedCallChange = ['e=>e.code<200||e.code>=300||!e.params', 'e=>!e||e.code>=300||!e.params']

/** A page that was away when its call ended rang on. Each end is also stored, as an edit: `[of the app, ours]`. */
const endedCallChange = [
  'handleDataMessage(e){',
  'handleDataMessage(e){e.topic==this.state.callTopic&&e.head?.replace==":"+this.state.callSeq&&' +
    '["finished","declined","missed","disconnected"].includes(e.head.webrtc)&&this.handleCallClose();',
]

/** A closed chat does not hear of that edit. So no call rings for longer than the server lets it: `[of the app, ours]`. */
const ringChange = [
  'callAudioOnly:!!s.head.aonly})',
  'callAudioOnly:!!s.head.aonly},()=>setTimeout(()=>{const{callState:t,callTopic:s,callSeq:i}=this.state;' +
    '2==t&&s==e.topic&&i==e.seq&&this.handleCallClose()},1e3*this.tinode.getServerParam("callTimeout",30)))',
]

/** Without a connection the app failed to decline a call, and rang on: `[of the app, ours]`. */
const hangUpChange = ['handleCallHangup(e,t){', 'handleCallHangup(e,t){if(!this.tinode.isConnected())return;']

/** The app dropped a forwarded message if the chat for it was new: `[of the app, ours]`. */
const forwardChange = [
  ',this.setState({newTopicParams:i},t=>{this.handleTopicSelected(e)})',
  ';const kept=this.state.forwardDialogVisible&&{forwardMessage:this.state.forwardMessage};' +
    'this.setState({newTopicParams:i},t=>{this.handleTopicSelected(e),kept&&this.setState(kept)})',
]

/** `new-group.js` keeps what is in the form until the group is made: `[of the app, ours]`. */
const groupChanges = [
  ['isChannel:!1,newAvatar:null,', 'isChannel:!1,...flotilla.groupForm,newAvatar:null,'],
  ['t&&this.props.onSubmit(t,i,this.state.imageUrl,', 'flotilla.groupForm=this.state,t&&this.props.onSubmit(t,i,this.state.imageUrl,'],
  // The list of tags hides an alias, which only the settings have a field for.
  ['this.props.tags||[],alias:', 'this.props.tags||[],alias:this.props.onSubmit&&'],
]

/** `unanswered.js` shows the app's dialog, also before a login: `[of the app, ours]`. */
const alertChange = ['this.handleShowAlert=', 'flotilla.showAlert=this.handleShowAlert=']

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

/** In nearly all languages, also in English, "Last seen" has no place for the time: `[of the app, ours]`. */
const seenChange = [/("last_seen_timestamp":"[^"{]*)"/, '$1: {timestamp}"']

/** The Korean texts have translated the names of their values, too, so people saw those names: `{ of the app: ours }`. */
const koreanNames = {
  수: 'count',
  문의: 'query',
  방법: 'method',
  크기: 'size',
  제한: 'limit',
  넘침: 'overflow',
  초: 'seconds',
}

/** Many languages say by what a code was sent, and two forms gave them nothing for "{method}": `[of the app, ours]`. */
const codePrompt = 'description:"Request to enter confirmation code"'
const byWhat = '"tel"==(this.props.reqCredMethod??this.props.method)?"SMS":"e-mail"'
const promptChange = [`${codePrompt}})`, `${codePrompt},values:{method:${byWhat}}})`]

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

/** A long code for a password has 20 digits (`longCodeDigits`): `[of the app, ours]`. */
const codeField = 'id:"enter-confirmation-code",placeholder:e,maxLength:'
const longCodeChange = [`${codeField}10`, `${codeField}20`]

/** The form for a code had a login token in its address, so in the history. The SDK has that token, too: `[of the app, ours]`. */
const unprovedChange = ['t.params.token=e.token,', '']

/** After a reload nobody has that token, and a code led to the form to sign in without a word: `[of the app, ours]`. */
const noToken = 'if(!(e&&t||n))return '
const signInFirst = `this.handleError(flotilla.say('Sign in to finish. Your code is checked then.'),"info")`
const noTokenChange = [noToken, `${noToken}i?.resp&&${signInFirst},`]

/** After a wrong code the form sent its field at each key, as another guess. Now it is empty again: `[of the app, ours]`. */
const wrongCode = '"validate credentials"===e.text?(this.setState({'
const guessChange = [wrongCode, `${wrongCode}credCode:void 0,`]
/** The same for a further address of somebody who is logged in. */
const otherGuessChange = [
  '"contacts"))).catch(e=>this.handleError(e.message,"err")):',
  '"contacts"))).catch(e=>{this.setState({credCode:void 0}),this.handleError(e.message,"err")}):',
]

/** After a login, and after an address was confirmed, `sign-in.js` takes out what has proved it: `[of the app, ours, how often]`. */
const usedCodeChange = ['(window.location.hash,"contacts")', '(flotilla.withoutCode(),"contacts")', 2]

/** A long password that was set elsewhere did not fit into the field: `[of the app, ours]`. */
const passwordChanges = [
  ['placeholder:this.props.placeholder,maxLength:32,', 'placeholder:this.props.placeholder,'],
  ['this.tinode.loginBasic(', 'flotilla.loginBasic(this.tinode,'],
]

/** Each element of the app passes `accessibility.js`: `[of the app, ours]`. */
const elementChange = ['t.jsx=c,t.jsxs=c}', 't.jsx=t.jsxs=(e,t,s)=>c(e,flotilla.usable(e,t),s)}']

/** A message says to screen readers who wrote it. Eyes see that by its side: `[of the app, ours]`. */
const bubble = 'children:[(0,h.jsxs)("div",{className:"content-meta"'
const authorChange = [bubble, `role:"group","aria-label":this.props.userName,${bubble}`]

/** While a file or picture was shown, no key but Escape did anything. `escape.js` sees to that one: `[of the app, ours]`. */
const previewChange = ['document.addEventListener("keydown",this.handleKeyDown)', '']

/** The field in "Forward to" kept Escape to itself, also when it was empty: `[of the app, ours]`. */
const escapeChange = ['"Escape"===e.key&&(e.stop', '"Escape"===e.key&&this.state.search&&(e.stop']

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
  // Files wait, too, and stay with their chat.
  ...['Image', 'Video', 'Audio', 'File', 'TheCard'].map((kind) => [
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

/** `switching.js` attaches the open chat, and detaches it: `[of the app, ours]`. */
const switchChanges = [
  ['e.subscribe(s.build(),i).then(', 'flotilla.attach(e,s.build(),i).then('],
  ['leave(e){if(!e||', 'leave(e){return;if(!e||'],
]

/** The app scales a picture before it shows it, and showed it in whichever chat was open by then: `[of the app, ours]`. */
const choiceChanges = [
  ['handleAttachImageOrVideo(e){', 'handleAttachImageOrVideo(e){const chosenIn=this.state.topic;'],
  ['this.setState({imagePreview:{', 'chosenIn==this.state.topic&&this.setState({imagePreview:{'],
]

/** On a phone the panel "Info" takes the place of the view, which still hears its chat: `[of the app, ours]`. */
const unseenChanges = [
  ['postReadNotification(e){if(', 'postReadNotification(e){if(!this.dndRef?.isConnected||'],
  // The view that comes back marked what it shows as read only if something had it drawn a second time.
  ['this.componentSetup({},{})', 'this.componentSetup({},{}),this.postReadNotification(0)'],
]

/** `drafts.js` keeps what is in the field for messages: `[of the app, ours, how often]`. */
const draftChanges = [
  ['quote:null,message:""', 'quote:null,message:flotilla.firstText(e)'],
  ['this.props.initMessage||""', 'flotilla.firstText(this.props)', 2],
  ['e.reply!=this.props.reply&&', 'flotilla.keepDraft(this,e),e.reply!=this.props.reply&&'],
  ['componentSetup(e,t){', 'componentSetup(e,t){flotilla.keepReply(this,e,t);'],
]

/** In a group, "Delete for All" stands at one's own messages as well, whatever one's rights: `[of the app, ours]`. */
const ownMessageChange = [
  't&&t.isDeleter()){let i=t.isOwner()',
  't&&(t.isDeleter()||i.isGroupType()&&e.userFrom==this.props.myUserId)){let i=t.isOwner()',
]

/** Pictures and films kept the size for the window in which they were first drawn: `[of the app, ours, how often]`. */
const pictureChange = [
  'height:i.dstHeight+"px",minWidth:i.dstWidth+"px",minHeight:i.dstHeight+"px"',
  'maxWidth:"100%",aspectRatio:i.dstWidth+"/"+i.dstHeight,display:"inline-block"',
  2,
]

/** Of a long name that runs from right to left, the dots stood before the beginning: `[of the app, ours]`. */
const dotsChange = ['"…"+e.slice(0,t-1)', 'e.slice(0,t-1)+"…"']

/** As its SDK, the app changed rights before the server had agreed: `[of the app, ours]`. */
const rightsChanges = [
  ['getAccessMode().updateWant(', 'getAccessMode().copy().updateWant(', 2],
  ['getAccessMode();s?(e.updateGiven(', 'getAccessMode().copy();s?(e.updateGiven('],
]

/** Under "Security", an owner's "Delete Conversation" asked whether they are sure, and then did nothing: `[of the app, ours]`. */
const leaving = 'onLeaveTopic:this.props.onLeaveTopic,'
const deleteChange = [leaving, `${leaving}onDeleteTopic:this.props.onDeleteTopic,`]

/**
 * "Sign up" was on while the photo was scaled, and off only after that. So a click made an account without the photo, or was lost:
 * `[of the app, ours]`.
 */
const signUpChanges = [
  ['newAvatarMime:null}),d&&this.uploadAvatar(', 'newAvatarMime:null,buttonDisabled:!!d}),d&&this.uploadAvatar('],
  [
    'l(e)).catch(e=>this.props.onError(e.message,"err"))',
    'l(e)).catch(e=>{this.setState({buttonDisabled:!1}),this.props.onError(e.message,"err")})',
  ],
]

/** "OK" emptied the whole page if a photo was not shown yet, or could not be read: `[of the app, ours]`. */
const cropper = 'source:this.props.avatar,onChange:this.handleChange'
const cropButton = 'onClick:this.handleSubmit,children:(0,o.jsx)(a.FormattedMessage,{id:"button_ok"'
const cropChanges = [
  [cropButton, `disabled:!this.state.width,${cropButton}`],
  ['onLoad:this.initScaling', 'onLoad:this.initScaling,onError:this.props.onError'],
  [cropper, `${cropper},onError:()=>this.props.onError("Image format unrecognized","err")`],
  // React cannot draw an Error.
  ['e.height)}).catch(e=>{this.props.onError(e)})', 'e.height)}).catch(e=>{this.props.onError(e.message,"err")})'],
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
    for (const change of [...passwordChanges, ...rightsChanges, ...groupChanges, usedCodeChange])
      text = replaced(text, ...change)
    for (const change of [refusedCallChange, endedCallChange, ringChange, hangUpChange])
      text = replaced(text, ...change)
    for (const change of [unprovedChange, noTokenChange, guessChange, otherGuessChange])
      text = replaced(text, ...change)
    for (const change of cropChanges) text = replaced(text, ...change)
    for (const change of [readyChange, firstChange, offlineChange, strangerChange]) text = replaced(text, ...change)
    text = replaced(text, ...forwardChange)
    text = replaced(text, ...alertChange)
    text = replaced(text, ...elementChange)
    text = replaced(text, ...escapeChange)
    text = replaced(text, ...pictureChange)
    text = replaced(text, ...dotsChange)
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
    text = replaced(text, ...authorChange)
    for (const change of [...placeChanges, ...switchChanges, ...choiceChanges, ...unseenChanges])
      text = replaced(text, ...change)
    for (const change of draftChanges) text = replaced(text, ...change)
    text = replaced(text, ...typingChange, 2)
    text = replaced(text, belowMessage, `flotilla.reactions(this.props),${belowMessage}`)
    for (const [old, by] of [...pollChanges, unreadableChange]) text = replaced(text, old, by)
  }
  if (text.includes(callChanges[0][0]) && !text.includes('jsxDEV'))
    for (const [old, by] of callChanges) text = replaced(text, old, by)
  // The package also has this form as older versions made it, with `createElement`. No page loads those.
  if (text.includes('"newacc"') && text.includes('.jsx)('))
    for (const change of signUpChanges) text = replaced(text, ...change)
  if (text.includes('this.props.onDeleteTopic(')) text = replaced(text, ...deleteChange)
  if (text.includes('id:"image-preview"')) text = replaced(text, ...previewChange)
  if (file === 'tinode.prod.js')
    for (const [old, by] of sdkChanges) text = replaced(text, old, by)
  if (text.includes('"password-reset-form"'))
    for (const [old, by] of [...addressChanges, longCodeChange]) text = replaced(text, old, by)
  if (text.includes('"message_delete_hard")')) text = replaced(text, ...ownMessageChange)
  for (const [old, by] of [...loginChanges, promptChange])
    if (text.includes(old)) text = replaced(text, old, by)
  if (text.includes(textChanges[0][0]))
    for (const [old, by] of textChanges) text = replaced(text, old, by)
  for (const [old, by] of Object.entries(koreanNames)) text = text.replaceAll(`{${old}}`, `{${by}}`)
  return text.replace(...seenChange)
}
