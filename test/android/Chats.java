package phone;

import static phone.Checks.*;
import static phone.Main.*;

import co.tinode.tinodesdk.*;
import co.tinode.tinodesdk.model.*;
import java.io.*;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.*;

/** Chats of two. */
@SuppressWarnings({"unchecked", "rawtypes"})
class Chats {
  static void chats() {
    check(
        "a first message brings the chat to the other phones",
        () -> {
          get(ann.open(bob.id()).publish("hello *bob*"));
          eq("{1=hello bob}", () -> bob.texts(ann.id()));
          eq("ann", () -> bob.chat(ann.id()).getPub().fn);
          eq("bob", () -> ann2.chat(bob.id()).getPub().fn);
          eq(1, () -> bob.chat(ann.id()).getUnreadCount());
        });
    check(
        "accept the chat; online, typing, received and read",
        () -> {
          var t = bob.open(ann.id());
          get(t.setMeta(set().with(new MetaSetSub(t.getAccessMode().getGiven())).build()));
          get(
              t.setMeta(
                  set().with(new MetaSetSub(ann.id(), t.getAccessMode().getGiven())).build()));
          t.noteRead();
          t.noteKeyPress();
          eq(1, () -> ann.chat(bob.id()).msgReadCount(1));
          eq(true, () -> ann.heard("\"kp\"") && ann.chat(bob.id()).getOnline());
        });
    check(
        "reply, edit and forward",
        () -> {
          var t = ann.chat(bob.id());
          get(t.publish(Drafty.parse("re"), Tinode.headersForReply(1)));
          get(t.publish(Drafty.parse("edited"), Tinode.headersForReplacement(2)));
          get(t.publish(Drafty.parse("fwd"), Map.of("forwarded", bob.id() + ":1")));
          eq(":2", () -> bob.messages(ann.id()).get(3).head.get("replace"));
          eq(4, () -> bob.messages(ann.id()).size());
        });
    check(
        "attachments: in the message, and uploaded under a name that is not ASCII",
        () -> {
          byte[] bytes = new byte[700_000];
          new Random(1).nextBytes(bytes);
          String url = ann.upload(bytes, "Grüße 1.png", bob.id());
          get(
              ann.chat(bob.id())
                  .publish(new Drafty().attachFile("image/png", "Grüße 1.png", url, bytes.length)));
          get(
              ann.chat(bob.id())
                  .publish(new Drafty().attachFile("text/plain", new byte[900], "small.txt")));
          eq(
              true,
              () ->
                  Arrays.equals(
                      bytes,
                      bob.download(bob.messages(ann.id()).get(5).content.getEntReferences()[0])));
        });
    check(
        "a call rings, is taken and ended",
        () -> {
          eq(
              true,
              ((List<Map>) ann.getServerParam("iceServers")).get(0).get("urls") instanceof List);
          int seq =
              get(ann.chat(bob.id())
                      .publish(Drafty.videoCall(), Map.of("webrtc", "started", "aonly", true)))
                  .ctrl
                  .getIntParam("seq", 0);
          eq("started", () -> bob.messages(ann.id()).get(seq).head.get("webrtc"));
          bob.chat(ann.id()).videoCallRinging(seq);
          bob.chat(ann.id()).videoCallAccept(seq);
          eq(true, () -> ann.heard("\"accept\""));
          ann.chat(bob.id()).videoCallOffer(seq, Map.of("type", "offer", "sdp", "v=0"));
          eq(true, () -> bob.heard("v=0"));
          ann.chat(bob.id()).videoCallHangUp(seq);
          eq("finished", () -> bob.messages(ann.id()).lastEntry().getValue().head.get("webrtc"));
        });
    check(
        "mute and unmute reach the second phone",
        () -> {
          for (boolean on : List.of(true, false)) {
            get(ann.chat(bob.id()).updateMuted(on));
            eq(on, () -> ann2.chat(bob.id()).isMuted());
          }
        });
    check(
        "archiving reaches the second phone",
        () -> {
          get(ann.chat(bob.id()).updateArchived(true));
          eq(true, () -> ann2.chat(bob.id()).isArchived());
        });
    check(
        "so does taking it out of the archive",
        () -> {
          get(ann.chat(bob.id()).updateArchived(false));
          eq(false, () -> ann2.chat(bob.id()).isArchived());
        });
    check(
        "a pinned chat reaches the second phone",
        () -> {
          get(ann.me().pinTopic(bob.id(), true));
          eq(true, () -> ann2.me().isPinned(bob.id()));
        });
    check(
        "so does unpinning the last chat",
        () -> {
          get(ann.me().pinTopic(bob.id(), false));
          eq(false, () -> ann2.me().isPinned(bob.id()));
        });
    check(
        "a new name reaches contacts and the second phone",
        () -> {
          get(ann.me().setDescription(card("Ann B"), null, null));
          eq("Ann B", () -> ann2.me().getPub().fn);
          eq("Ann B", () -> bob.chat(ann.id()).getPub().fn);
        });
    check(
        "incognito on and off",
        () -> {
          get(bob.me().updateMode("-P"));
          eq(false, () -> ann.chat(bob.id()).getOnline());
          get(bob.me().updateMode("+P"));
          eq(true, () -> ann.chat(bob.id()).getOnline());
        });
    check(
        "saved messages",
        () -> {
          get(ann.open("slf").publish("note"));
          ann2.open("slf");
          eq("{1=note}", () -> ann2.texts("slf"));
        });
    check(
        "clear a chat that is empty, then one that is not",
        () -> {
          var t = cat.open(bob.id());
          get(t.delMessages(false));
          get(t.publish("one"));
          eq("{1=one}", () -> cat.texts(bob.id()));
          get(t.delMessages(false));
          get(t.publish("two"));
          eq("{2=two}", () -> cat.texts(bob.id()));
          eq("{1=one, 2=two}", () -> bob.texts(cat.id()));
        });
    check(
        "report, block and unblock",
        () -> {
          var t = bob.open(cat.id());
          get(
              bob.publish(
                  "sys",
                  new Drafty().attachJSON(Map.of("action", "report", "target", cat.id())),
                  Map.of("mime", Drafty.MIME_TYPE),
                  null));
          get(t.updateMode(null, "-JP"));
          eq(false, () -> t.isJoiner() || t.isAttached());
          get(t.updateMode(null, "+JP"));
          get(bob.open(cat.id()).publish("sorry"));
          eq("{2=two, 3=sorry}", () -> cat.texts(bob.id()));
        });
    check(
        "delete a chat and begin it again",
        () -> {
          get(bob.chat(cat.id()).delete(true));
          get(bob.open(cat.id()).publish("again"));
          eq(true, () -> cat.texts(bob.id()).contains("again"));
        });
  }
}
