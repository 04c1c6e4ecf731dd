/** What the rules of a world allow, unless a test says otherwise. */
export const usualLimits = {
  maxSubscriberCount: 300,
  maxChannelReaders: 1_000,
  maxTagCount: 16,
  minTagLength: 2,
  maxTagLength: 96,
  messageDeleteAgeS: 600,
  keepMessages: 0,
  keepMessagesS: 0,
  callTimeoutS: 30,
  reactions: ['👍', '👎'],
  p2pDelete: true,
}
