package phone;

import static phone.Checks.*;
import static phone.Main.*;

import co.tinode.tinodesdk.*;
import co.tinode.tinodesdk.model.*;
import com.fasterxml.jackson.databind.JsonNode;
import java.io.*;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.*;

/** Signing up, logging in, addresses and aliases; and what ends an account. */
@SuppressWarnings({"unchecked", "rawtypes"})
class Accounts {
  static void accounts() {
    check(
        "sign up with an avatar and an address; prove it",
        () -> {
          ann = new Phone("ann", 0);
          String avatar = ann.upload(new byte[] {1, 2, 3}, "avatar.png", "newacc");
          ann.signUp(new TheCard("ann", avatar, "image/png"));
          bob = new Phone("bob", 1).signUp(card("bob"));
          cat = new Phone("cat", 2).signUp(card("cat"));
          eq(3, () -> bob.download(avatar).length);
          eq(true, () -> ann.me().getCreds()[0].isDone());
        });
    check(
        "a taken login and a wrong password are refused",
        () -> {
          Phone p = new Phone("x", 1);
          eq(
              "409 auth",
              refusal(
                  () -> p.createAccountBasic("ann", "other horse", true, null, null, email("x"))));
          eq("401", refusal(() -> p.loginBasic("ann", "wrong horse")));
        });
    check(
        "log in by password and by token on other nodes",
        () -> {
          ann2 = new Phone("ann2", 1).logIn("ann");
          Phone p = new Phone("ann3", 2);
          get(p.loginToken(ann.getAuthToken()));
          eq(ann.id(), p.id());
          eq(true, p.getAuthTokenExpiration().after(new Date()));
          eq(true, p.getServerLimit(Tinode.MAX_FILE_UPLOAD_SIZE, 0) > 0);
          p.away();
        });
    check(
        "add, prove and delete a phone number",
        () -> {
          get(ann.me().setMeta(set().with(new Credential("tel", "+493012345678")).build()));
          get(ann.me().confirmCred("tel", CODE));
          get(ann2.me().getMeta(ann2.me().getMetaGetBuilder().withCred().build()));
          eq(2L, () -> Stream.of(ann2.me().getCreds()).filter(Credential::isDone).count());
          get(ann.me().delCredential("tel", "+493012345678"));
        });
    check(
        "after that, the same phone can save an alias",
        () -> {
          ann.settle("me").settle("me");
          eq(
              "accepted",
              refusal(
                  () ->
                      ann.me().updateTags(Tinode.setUniqueTag(ann.me().getTags(), "alias:anna"))));
        });
    check(
        "an alias is set, seen as taken, found and cleared",
        () -> {
          get(ann.me().getMeta(MsgGetMeta.tags()));
          ann.settle("me");
          get(ann.me().updateTags(Tinode.setUniqueTag(ann.me().getTags(), "alias:annie")));
          eq("annie", () -> ann2.me().alias());
          eq(false, get(bob.getOrCreateFndTopic().checkTagUniqueness("alias:annie", bob.id())));
          eq(List.of(ann.id()), bob.find("alias:annie,annie"));
          get(ann.me().updateTags(Tinode.clearTagPrefix(ann.me().getTags(), "alias:")));
          eq(null, () -> ann2.me().alias());
        });
    check(
        "the owner of an alias may keep it",
        () -> {
          get(cat.me().updateTags(Tinode.setUniqueTag(cat.me().getTags(), "alias:kitty")));
          eq(true, get(cat.getOrCreateFndTopic().checkTagUniqueness("alias:kitty", cat.id())));
        });
    check(
        "an alias that is typed, without its prefix, is seen as taken",
        () -> eq(false, get(bob.getOrCreateFndTopic().checkTagUniqueness("kitty", bob.id()))));
    check("find by address", () -> eq(List.of(cat.id()), bob.find("cat@example.org")));
    check(
        "the sync of the address book finds people",
        () -> eq(cat.id(), get(bob.getMeta("fnd", MsgGetMeta.sub())).meta.sub[0].user));
  }

  static void lifecycle() {
    check(
        "a device token gets a notice",
        () -> {
          get(bob.setDeviceToken("token-of-bob"));
          bob.away();
          get(ann.chat(bob.id()).publish("wake up"));
          eq(
              true,
              () -> {
                for (JsonNode n : nodes)
                  if (Files.readString(Path.of(n.get("log").asText())).contains("wake up"))
                    return true;
                return false;
              });
          // As the app does when it gets the notice: a connection in the background fetches the
          // message.
          bob.oobNotification(
              Map.of(
                  "what",
                  "msg",
                  "topic",
                  ann.id(),
                  "xfrom",
                  ann.id(),
                  "seq",
                  "" + ann.chat(bob.id()).getSeq()),
              bob.getAuthToken(),
              true);
          eq(true, () -> bob.texts(ann.id()).contains("wake up"));
          bob.away();
          bob.back();
        });
    check(
        "kill -9 of its node: the phone logs in again by itself and misses nothing",
        () -> {
          bob.open(group);
          long killed = System.currentTimeMillis();
          ProcessHandle.of(nodes.get(1).get("pid").asLong()).get().destroyForcibly();
          eq(false, () -> bob.isAuthenticated());
          // Some of these topics were led by the dead node. The SDK gives up on a request after 5
          // s.
          var sent =
              ann.getTopics().stream()
                  .filter(t -> t.isUserType() && t.isAttached() && !t.isDeleted())
                  .map(t -> t.publish("while away"))
                  .toList();
          for (var promise : sent) get(promise);
          System.out.println(
              "      "
                  + sent.size()
                  + " messages were taken within "
                  + (System.currentTimeMillis() - killed)
                  + " ms of the kill");
          flotilla("serve", "--config", dir + "/cluster.json", "--node", "n2");
          eq(true, () -> bob.isAuthenticated(), 40);
          get(bob.attach().open(group).publish("back"));
          eq(
              true,
              () -> bob.texts(group).contains("while away") && ann.texts(group).contains("back"));
        });
    check(
        "change the password; reset it by a code",
        () -> {
          get(cat.updateAccountBasic((String) null, "cat", "another horse"));
          Phone p = new Phone("cat2", 0);
          get(p.requestResetSecret("basic", "email", "cat@example.org"));
          get(
              p.updateAccountBasic(
                  AuthScheme.codeInstance(CODE, "email", "cat@example.org"), null, PASSWORD));
          eq(false, () -> cat.isAuthenticated());
          cat = p.logIn("cat");
        });
    check(
        "delete the account; log out",
        () -> {
          String id = cat.id();
          get(cat.delCurrentUser(true));
          eq(true, () -> bob.chat(id).isDeleted());
          bob.logout();
          eq(false, () -> bob.isConnected());
        });
  }
}
