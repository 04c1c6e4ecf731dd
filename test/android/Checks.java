package phone;

import android.util.Log;
import co.tinode.tinodesdk.*;
import co.tinode.tinodesdk.model.*;
import java.io.*;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.*;

/** Runs a check, and waits for what it expects. */
class Checks {
  static int passed, failed;

  interface Step {
    void run() throws Exception;
  }

  static void check(String name, Step step) {
    Main.wire.println("## " + name);
    try {
      step.run();
      // Harmless: a change of rights of a member that the SDK has not listed; a topic that is gone
      // and that it never had.
      Log.warnings.removeIf(
          w ->
              w.startsWith("Invalid access mode update")
                  || w.startsWith("Request to delete an unknown topic"));
      if (!Log.warnings.isEmpty()) throw new Exception("the SDK warns: " + Log.warnings);
      passed++;
      System.out.println("ok    " + name);
    } catch (Exception e) {
      failed++;
      var lines =
          Stream.of(e.getStackTrace())
              .filter(
                  f ->
                      f.getMethodName().startsWith("lambda$")
                          && f.getClassName().startsWith("phone."));
      System.out.println(
          "FAIL  "
              + name
              + ": "
              + e
              + " "
              + lines.map(f -> f.getFileName() + ":" + f.getLineNumber()).toList()
              + " "
              + Log.warnings);
    }
    Log.warnings.clear();
  }

  static void eq(Object wanted, Object got) throws Exception {
    if (!Objects.equals(wanted, got)) throw new Exception("wanted " + wanted + ", got " + got);
  }

  static void eq(Object wanted, Callable<?> got) throws Exception {
    eq(wanted, got, 4);
  }

  static void eq(Object wanted, Callable<?> got, int seconds) throws Exception {
    for (long end = System.currentTimeMillis() + seconds * 1000L; ; Thread.sleep(20)) {
      try {
        eq(wanted, (Object) got.call());
        return;
      } catch (Exception e) {
        if (System.currentTimeMillis() > end) throw e;
      }
    }
  }

  static <T> T get(PromisedReply<T> promise) throws Exception {
    eq(true, promise::isDone, 12);
    return promise.getResult();
  }

  static String refusal(Callable<PromisedReply<ServerMessage>> request) throws Exception {
    var answer = new CompletableFuture<String>();
    synchronized (Phone.class) {
      request
          .call()
          .thenCatch(
              new PromisedReply.FailureListener<>() {
                @Override
                public PromisedReply<ServerMessage> onFailure(Exception e) {
                  answer.complete(
                      e instanceof ServerResponseException r
                          ? r.getCode() + (r.getReason() == null ? "" : " " + r.getReason())
                          : e.toString());
                  return null;
                }
              })
          .thenFinally(
              new PromisedReply.FinalListener() {
                @Override
                public void onFinally() {
                  answer.complete("accepted");
                }
              });
    }
    return answer.get(12, TimeUnit.SECONDS);
  }
}
