/**
 * The tables of an entity, in the order of their keys. When an entity is opened, one scan reads
 * everything below `stop`, and another the latest messages. The others are read by seq when
 * somebody asks for history.
 */
export const tables = {
  /**
   * The topic, user, name or tag itself. Key: empty for what changes most, otherwise one byte
   * (topic-rows.ts, user-record.ts).
   */
  self: 0x01,
  /**
   * Conversation: a member. Key: user (8 bytes, big-endian); with one more byte: the member's own
   * columns.
   */
  member: 0x02,
  /** Conversation: a delete transaction. Key: its number (8 bytes). */
  deletion: 0x03,
  /**
   * Conversation: a page of a producer's window (P3). Key: user, id, page. Shorter keys: floors
   * (producers.ts).
   */
  producer: 0x04,
  /** User: a topic in the user's list. Key: topic (17 bytes). */
  list: 0x05,
  /** Tag: who has it. Key: topic (17 bytes). */
  carrier: 0x06,
  /** Conversation: which messages list which files. Key: page of messages (8 bytes). */
  attachment: 0x07,
  /** Conversation: which messages edit which. Key: page of messages (8 bytes). */
  edit: 0x09,
  /** Conversation: the reactions to a message. Key: seq (8 bytes); 0: the number of the latest reaction. */
  reaction: 0x0a,
  /** Conversation: idempotency keys of messages that came by the server's API. Key: number of the page (8 bytes). */
  sentKey: 0x0b,
  /** Conversation: a message that is sent later. Key: time, user, id (8 bytes each; scheduled.ts). */
  scheduled: 0x0c,
  /** Conversation: the number under which a reaction to a message was last taken back. Key: seq (8 bytes). */
  takenBack: 0x0d,
  /** Registers of the cluster: an entry. Invitations: one, by its hash. */
  entry: 0x08,
  /**
   * Conversation that has lost many messages: one row that says nothing. LevelDB steps over removed rows until it meets a row, also
   * behind the end of a range. This one ends the scan before them. Key: empty.
   */
  stop: 0x7f,
  /** Conversation: a message. Key: seq (8 bytes). */
  messages: 0x80,
} as const
