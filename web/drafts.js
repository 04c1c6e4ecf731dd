// @ts-check
// What somebody has written and not sent yet stays with its chat while the page is open. The app emptied the field whenever they
// looked at another chat or a picture, attached a file, or edited a message.
;(() => {
  'use strict'
  /**
   * Of the app's field for messages. `noInput`: it shows a message that is forwarded. `initMessage`: one that is edited.
   * @typedef {{ tinode: any, topicName?: string, noInput?: boolean, initMessage?: string | null }} Props
   */
  const { flotilla } = /** @type {any} */ (window)

  /** One for each chat. It goes when the SDK forgets the chat. @type {WeakMap<object, string>} */
  const drafts = new WeakMap()

  /** The chat for which the field takes a new message. The field below a file has none. @param {Props} props */
  const chatOf = ({ tinode, topicName, noInput, initMessage }) =>
    topicName && !noInput && !initMessage ? tinode.cacheGetTopic(topicName) : undefined

  /** The text with which the field begins. @param {Props} props */
  const firstText = (props) => drafts.get(chatOf(props)) ?? (props.initMessage || '')

  /** The field was drawn again. @param {any} field @param {Props} before */
  const keepDraft = (field, before) => {
    const chat = chatOf(field.props)
    if (chat !== chatOf(before)) field.setState({ message: firstText(field.props) })
    else if (chat) drafts.set(chat, field.state.message)
  }

  /** By chat, the message to which its draft replies, with the quote. @type {WeakMap<object, { seq: number } | null>} */
  const replies = new WeakMap()

  /** As `chatOf`, by what the app's view of a chat has. @param {any} props @param {any} state */
  const chatInView = ({ tinode, forwardMessage }, { topic, reply }) =>
    chatOf({ tinode, topicName: topic, noInput: forwardMessage || reply?.editing })

  /** The view was drawn. @param {any} view @param {any} props those before @param {any} state */
  const keepReply = (view, props, state) => {
    const chat = chatInView(view.props, view.state)
    if (!chat) return
    const [{ reply }, kept] = [view.state, replies.get(chat)]
    if (reply?.seq || chat === chatInView(props, state)) return void replies.set(chat, reply)
    const quoted = kept && chat.findMessage(kept.seq)
    if (quoted && !quoted._deleted) view.setState({ reply: kept })
  }

  /** This text has gone by another way than the field's own. @param {object} chat @param {string} text */
  const dropDraft = (chat, text) => {
    if (drafts.get(chat)?.trim() !== text) return
    drafts.delete(chat)
    replies.delete(chat)
  }
  Object.assign(flotilla, { firstText, keepDraft, keepReply, dropDraft })
})()
