package phone;

import static phone.Checks.*;
import static phone.Main.*;

import co.tinode.tinodesdk.*;
import co.tinode.tinodesdk.model.*;
import java.io.*;
import java.lang.reflect.Proxy;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.*;

/** The SDK with a storage in memory, and the requests of the app's screens. */
@SuppressWarnings({"unchecked", "rawtypes"})
class Phone extends Tinode {
  final String name;
  final Map<String, ConcurrentSkipListMap<Integer, MsgServerData>> store;
  final Queue<String> frames = new ConcurrentLinkedQueue<>();
  final String host;
  final List<PromisedReply<ServerMessage>> requests = new CopyOnWriteArrayList<>();

  Phone(String name, int node) throws Exception {
    this(name, node, new ConcurrentHashMap<>());
  }

  Phone(String name, int node, Map<String, ConcurrentSkipListMap<Integer, MsgServerData>> store)
      throws Exception {
    super("Tindroid/0.25.2", KEY, storage(store), null);
    this.name = name;
    this.store = store;
    host = "127.0.0.1:" + (port + node);
    setDefaultTypeOfMetaPacket(TheCard.class, PrivateType.class);
    setMeTypeOfMetaPacket(TheCard.class);
    setFndTypeOfMetaPacket(TheCard.class);
    setLanguage("en_US");
    get(connect(host, false, false));
  }

  // The SDK notes a promise only after it has sent the request; on one machine the answer can be
  // faster. Hence the lock.
  @Override
  protected PromisedReply<ServerMessage> sendWithPromise(ClientMessage m, String id) {
    synchronized (Phone.class) {
      var promise = super.sendWithPromise(m, id);
      requests.add(promise);
      return promise;
    }
  }

  @Override
  protected ServerMessage parseServerMessageFromJson(String json) {
    wire.println(name + " < " + json);
    frames.add(json);
    synchronized (Phone.class) {
      return super.parseServerMessageFromJson(json);
    }
  }

  @Override
  protected void send(String json) {
    wire.println(name + " > " + json);
    super.send(json);
  }

  Phone signUp(TheCard card) throws Exception {
    var desc = new MetaSetDesc<TheCard, String>(card, null);
    desc.attachments = card.getPhotoRefs();
    eq(
        true,
        get(createAccountBasic(name, PASSWORD, true, null, desc, email(name)))
            .ctrl
            .text
            .contains("validate credentials"));
    get(loginToken(getAuthToken(), new Credential[] {new Credential("email", null, CODE, null)}));
    return attach();
  }

  Phone logIn(String login) throws Exception {
    get(loginBasic(login, PASSWORD));
    return attach();
  }

  Phone attach() throws Exception {
    get(
        me().subscribe(
                null, me().getMetaGetBuilder().withCred().withDesc().withSub().withTags().build()));
    return settle("me");
  }

  /** Answers come in order, so those to earlier requests are there when this one is. */
  Phone settle(String topic) throws Exception {
    get(getMeta(topic, MsgGetMeta.desc()));
    return this;
  }

  /** Waits until the SDK has no request of its own under way. */
  void idle() throws Exception {
    eq(
        true,
        () -> {
          int before = requests.size();
          boolean done = requests.stream().allMatch(PromisedReply::isDone);
          settle("me");
          return done && requests.size() == before + 1;
        });
    requests.clear();
  }

  void away() throws Exception {
    maybeDisconnect(false);
    eq(false, () -> isConnected() || getServerVersion() != null);
  }

  Phone back() throws Exception {
    get(connect(host, false, false));
    get(loginToken(getAuthToken()));
    return attach();
  }

  ComTopic<TheCard> open(String topic) throws Exception {
    ComTopic<TheCard> t = chat(topic) != null ? chat(topic) : (ComTopic) newTopic(topic, null);
    idle(); // the SDK may be attached for a moment, to fetch a message
    if (t.isAttached()) return t;
    var query = t.getMetaGetBuilder().withDesc().withSub().withLaterData(PAGE).withDel().withAux();
    get(t.subscribe(null, (t.isOwner() ? query.withTags() : query).build()));
    settle(topic);
    return t;
  }

  String create(String title, boolean channel) throws Exception {
    var t = new ComTopic<TheCard>(this, null, channel);
    t.setComment("");
    t.setTags(channel ? new String[] {"news"} : null);
    t.setPub(card(title));
    get(t.subscribe());
    get(t.getMeta(t.getMetaGetBuilder().withDesc().withSub().build()));
    settle(t.getName());
    return t.getName();
  }

  List<String> find(String query) throws Exception {
    FndTopic<TheCard> fnd = getOrCreateFndTopic();
    get(fnd.subscribe(null, null));
    get(fnd.setDescription(query, null, null));
    get(fnd.getMeta(MsgGetMeta.sub()));
    settle("me");
    return fnd.getSubscriptions() == null
        ? List.of()
        : fnd.getSubscriptions().stream().map(s -> s.getUnique()).toList();
  }

  String upload(byte[] bytes, String file, String topic) throws Exception {
    return getLargeFileHelper()
        .upload(new ByteArrayInputStream(bytes), file, "image/png", bytes.length, topic, null)
        .ctrl
        .getStringParam("url", null);
  }

  byte[] download(String url) throws Exception {
    var out = new ByteArrayOutputStream();
    getLargeFileHelper().download(toAbsoluteURL(url).toString(), out, null);
    return out.toByteArray();
  }

  String id() {
    return getMyId();
  }

  MeTopic<TheCard> me() {
    return getOrCreateMeTopic();
  }

  ComTopic<TheCard> chat(String topic) {
    return getComTopic(topic);
  }

  boolean heard(String text) {
    return frames.stream().anyMatch(f -> f.contains(text));
  }

  NavigableMap<Integer, MsgServerData> messages(String topic) {
    return store.getOrDefault(topic, new ConcurrentSkipListMap<>());
  }

  String texts(String topic) {
    return messages(topic).entrySet().stream()
        .map(e -> e.getKey() + "=" + e.getValue().content.txt)
        .collect(Collectors.joining(", ", "{", "}"));
  }

  MsgRange[] gaps(String topic) {
    return MsgRange.gaps(MsgRange.toRanges(new ArrayList<>(messages(topic).keySet())));
  }

  List<String> list() {
    return getTopics().stream()
        .filter(t -> t.isUserType() && !t.isDeleted())
        .map(
            t ->
                (t.getPub() instanceof TheCard c ? c.fn : t.getName())
                    + " "
                    + t.getAccessMode().getMode()
                    + " "
                    + t.getRead()
                    + "/"
                    + t.getSeq())
        .sorted()
        .toList();
  }

  /** Keeps messages only; the SDK has all else in memory itself. */
  static Storage storage(Map<String, ConcurrentSkipListMap<Integer, MsgServerData>> store) {
    String[] uri = {null};
    List<MsgServerData> sent = new CopyOnWriteArrayList<>();
    return (Storage)
        Proxy.newProxyInstance(
            Storage.class.getClassLoader(),
            new Class[] {Storage.class},
            (self, method, a) -> {
              var kept =
                  a != null && a[0] instanceof Topic t
                      ? store.computeIfAbsent(t.getName(), k -> new ConcurrentSkipListMap<>())
                      : null;
              switch (method.getName()) {
                case "msgReceived":
                  kept.put(((MsgServerData) a[2]).seq, (MsgServerData) a[2]);
                  return message(0, ((MsgServerData) a[2]).seq);
                case "msgSend":
                  var data = new MsgServerData();
                  data.content = (Drafty) a[1];
                  sent.add(data);
                  return message(sent.size(), 0);
                case "msgDelivered":
                  kept.put((int) a[3], sent.get((int) (long) a[1] - 1));
                  break;
                case "msgDelete":
                  for (MsgRange r :
                      a[2] instanceof Integer low
                          ? new MsgRange[] {new MsgRange(low, (int) a[3])}
                          : (MsgRange[]) a[2]) kept.subMap(r.getLower(), r.getUpper()).clear();
                  break;
                case "setMyUid":
                  uri[0] = (String) a[1];
                  break;
                case "getServerURI":
                  return uri[0];
                case "topicDelete":
                  if ((boolean) a[1]) kept.clear();
                  break;
                case "getCachedMessagesRange":
                  return kept.isEmpty()
                      ? new MsgRange(0, 1)
                      : new MsgRange(kept.firstKey(), kept.lastKey() + 1);
              }
              return method.getReturnType() == boolean.class
                  ? (Object) true
                  : method.getReturnType() == long.class ? (Object) 1L : null;
            });
  }

  static Object message(long id, int seq) {
    return Proxy.newProxyInstance(
        Storage.class.getClassLoader(),
        new Class[] {Storage.Message.class},
        (self, method, a) ->
            Map.<String, Object>of("getDbId", id, "getSeqId", seq, "isPending", seq == 0)
                .get(method.getName()));
  }
}
