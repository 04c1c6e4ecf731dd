package phone;

import static phone.Checks.*;

import co.tinode.tinodesdk.*;
import co.tinode.tinodesdk.model.*;
import com.fasterxml.jackson.databind.JsonNode;
import java.io.*;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.*;

/**
 * Does with Tinode's Android SDK what the app does, against three nodes that it starts. One line
 * for each check.
 */
class Main {
  static final String KEY = "AQEAAAABAAD_rAp4DJh05a1HAwFT3A6K",
      PASSWORD = "correct horse",
      CODE = "123456";
  static final int PAGE = 24;
  static String cli, group, channel;
  static int port;
  static Path dir;
  static JsonNode nodes;
  static PrintStream wire;
  static final List<Process> processes = new ArrayList<>();
  static Phone ann, ann2, bob, cat;

  static MsgSetMeta.Builder<TheCard, PrivateType> set() {
    return new MsgSetMeta.Builder<>();
  }

  static TheCard card(String name) {
    var card = new TheCard();
    card.fn = name;
    return card;
  }

  static Credential[] email(String name) {
    return new Credential[] {new Credential("email", name + "@example.org")};
  }

  static Process flotilla(String... args) throws IOException {
    var builder =
        new ProcessBuilder(Stream.concat(Stream.of("node", cli), Stream.of(args)).toList())
            .redirectError(ProcessBuilder.Redirect.appendTo(new File("cluster.log")));
    if (args[0].equals("serve"))
      builder.redirectOutput(ProcessBuilder.Redirect.appendTo(new File("cluster.log")));
    builder
        .environment()
        .putAll(
            Map.of(
                "FLOTILLA_DEBUG_CODE",
                CODE,
                "FLOTILLA_REQUIRED_CREDENTIALS",
                "email",
                "FLOTILLA_PUSH",
                Path.of("push.json").toAbsolutePath().toString()));
    processes.add(builder.start());
    return processes.get(processes.size() - 1);
  }

  public static void main(String[] args) throws Exception {
    cli = args[0];
    port = Integer.parseInt(args[1]);
    wire = new PrintStream("wire.log", "UTF-8");
    dir = Path.of("cluster").toAbsolutePath();
    Files.writeString(Path.of("push.json"), "{\"stdout\":true}");
    Runtime.getRuntime()
        .addShutdownHook(
            new Thread(
                () ->
                    processes.forEach(
                        p -> {
                          var children = p.descendants().toList();
                          p.destroyForcibly();
                          children.forEach(ProcessHandle::destroyForcibly);
                        })));
    nodes =
        Tinode.getJsonMapper()
            .readTree(
                flotilla("up", "--dir", dir.toString(), "--base-port", args[1], "--json")
                    .inputReader()
                    .readLine())
            .get("nodes");
    Accounts.accounts();
    Chats.chats();
    Groups.groups();
    Accounts.lifecycle();
    System.out.println(passed + " passed, " + failed + " failed");
    System.exit(failed == 0 ? 0 : 1);
  }
}
