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

/** Groups and channels. */
@SuppressWarnings({"unchecked", "rawtypes"})
class Groups {
  static void groups() {
    check(
        "make a group and invite",
        () -> {
          group = ann.create("Lunch", false);
          for (Phone p : List.of(bob, cat)) {
            get(ann.chat(group).invite(p.id(), null));
            eq("Lunch", () -> p.chat(group).getPub().fn);
          }
          eq(true, () -> ann2.chat(group).isOwner());
          bob.open(group);
          eq(3, () -> bob.chat(group).getSubscriptions().size());
        });
    check(
        "history comes in pages; a gap is filled by ranges",
        () -> {
          ann2.away();
          get(ann.chat(group).publish("m1"));
          eq("{1=m1}", () -> cat.texts(group));
          cat.away();
          for (int i = 2; i <= 60; i++) get(ann.chat(group).publish("m" + i));
          var t = cat.back().open(group);
          eq(PAGE + 1, () -> cat.messages(group).size());
          for (int i = 0; i < 2; i++)
            get(t.getMeta(t.getMetaGetBuilder().withData(cat.gaps(group), PAGE).build()));
          eq(ann.texts(group), () -> cat.texts(group));
          var second = ann2.back().open(group);
          eq(PAGE, () -> ann2.messages(group).size());
          for (int i = 0; i < 2; i++)
            get(second.getMeta(second.getMetaGetBuilder().withEarlierData(PAGE).build()));
          eq(ann.texts(group), () -> ann2.texts(group));
        });
    check(
        "deletions reach those who are there and those who come back",
        () -> {
          cat.away();
          get(ann.chat(group).delMessages(new ArrayList<>(List.of(3, 4, 5, 9)), true));
          get(ann.chat(group).delMessages(new ArrayList<>(List.of(60)), true));
          cat.back().open(group);
          for (Phone p : List.of(ann2, bob, cat)) eq(ann.texts(group), () -> p.texts(group));
          get(ann.chat(group).delMessages(new ArrayList<>(List.of(7)), false));
          eq(54, () -> ann2.messages(group).size());
          eq(55, bob.messages(group).size());
        });
    check(
        "pin messages",
        () -> {
          get(ann.chat(group).pinMessage(10, true));
          get(ann.chat(group).pinMessage(11, true));
          eq(2, () -> bob.chat(group).pinnedCount());
          get(ann.chat(group).pinMessage(10, false));
          eq(1, () -> bob.chat(group).pinnedCount());
        });
    check(
        "unpin the last message",
        () -> {
          get(ann.chat(group).pinMessage(11, false));
          eq(0, () -> bob.chat(group).pinnedCount());
        });
    check(
        "rights are taken and given",
        () -> {
          for (String change : List.of("-W", "+W")) {
            get(ann.chat(group).updateMode(bob.id(), change));
            eq(change.equals("+W"), () -> bob.chat(group).isWriter());
            eq(change.equals("+W"), () -> cat.chat(group).getSubscription(bob.id()).acs.isWriter());
          }
        });
    check(
        "remove a member, invite again, ban",
        () -> {
          get(ann.chat(group).eject(cat.id(), false));
          eq(true, () -> cat.chat(group).isDeleted() && !cat.chat(group).isAttached());
          cat.chat(group).delete(true); // only local
          get(ann.chat(group).invite(cat.id(), null));
          eq(true, () -> cat.chat(group).isJoiner());
          cat.open(group);
          get(ann.chat(group).eject(cat.id(), true));
          eq(true, () -> cat.chat(group).isBlocked() && !cat.chat(group).isAttached());
        });
    check(
        "hand over a group",
        () -> {
          String name = ann.create("Gift", false);
          get(ann.chat(name).invite(bob.id(), null));
          eq(true, () -> bob.chat(name) != null);
          var t = bob.open(name);
          get(ann.chat(name).updateMode(bob.id(), "+O"));
          eq(true, () -> t.getAccessMode().getGiven().contains("O"));
          get(t.setMeta(set().with(new MetaSetSub(t.getAccessMode().getGiven())).build()));
          eq(true, () -> t.isOwner() && !ann.chat(name).isOwner() && !ann2.chat(name).isOwner());
        });
    check(
        "the new owner sees one owner, and deletes the group",
        () -> {
          var t =
              bob.getTopics().stream()
                  .filter(Topic::isOwner)
                  .findAny()
                  .map(Topic::getName)
                  .map(bob::chat)
                  .get();
          String name = t.getName();
          try {
            eq(false, () -> t.getSubscription(ann.id()).acs.isOwner());
          } finally {
            get(t.delete(true));
          }
          eq(true, () -> ann.chat(name).isDeleted() && ann2.chat(name).isDeleted());
        });
    check(
        "a channel is found, read and left",
        () -> {
          String name = ann.create("News", true);
          get(ann.chat(name).publish("first"));
          channel = "chn" + name.substring(3);
          eq(List.of(channel), bob.find("news"));
          var t = bob.open(channel);
          get(ann.chat(name).publish("second"));
          eq("{1=first, 2=second}", () -> bob.texts(channel));
          eq(false, t.isWriter());
          t.noteRead();
          get(t.updateMuted(true));
          get(cat.open(channel).delete(true));
        });
    check(
        "a phone that comes back has the list of a new phone",
        () -> {
          String gone = ann.create("Gone", false), quiet = ann.create("Quiet", false);
          for (String name : List.of(gone, quiet)) get(ann.chat(name).invite(bob.id(), null));
          eq(true, () -> bob.chat(quiet) != null && bob.chat(gone) != null);
          bob.away();
          get(ann.chat(gone).delete(true));
          get(ann.chat(quiet).setDescription(card("Loud"), null, null));
          get(ann.chat(group).updateMode(bob.id(), "-W"));
          get(ann.chat("grp" + channel.substring(3)).publish("third"));
          get(ann.chat(bob.id()).publish("there?"));
          get(cat.me().setDescription(card("Cat C"), null, null));
          get(ann.chat(ann.create("Fresh", false)).invite(bob.id(), null));
          Phone fresh = new Phone("bob2", 0).logIn("bob");
          fresh.open(group).noteRead();
          eq(0, () -> fresh.chat(group).getUnreadCount());
          bob.back();
          eq(fresh.list(), () -> bob.list());
          fresh.away();
          get(ann.chat(group).updateMode(bob.id(), "+W"));
        });
    check(
        "a phone that comes back knows that it was banned, blocked, or cleared elsewhere",
        () -> {
          String ban = ann.create("Ban", false), out = ann.create("Out", false);
          for (String name : List.of(ban, out)) get(ann.chat(name).invite(bob.id(), null));
          eq(true, () -> bob.chat(ban) != null && bob.chat(out) != null);
          bob.away();
          get(ann.chat(ban).eject(bob.id(), true));
          get(ann.chat(out).eject(bob.id(), false));
          Phone other = new Phone("bob3", 2).logIn("bob");
          get(other.open("slf").publish("x"));
          get(other.open(ann.id()).delMessages(false));
          get(other.chat(ann.id()).updateMuted(true));
          get(other.chat(channel).delete(true));
          bob.back().open(ann.id());
          eq(other.list(), () -> bob.list());
          eq("{}", () -> bob.texts(ann.id()));
          get(bob.chat(ann.id()).updateMuted(false));
          other.away();
        });
    check(
        "whoever left meanwhile is gone from the members",
        () -> {
          Phone dan = new Phone("dan", 2).signUp(card("dan"));
          get(dan.open(group).publish("hi"));
          bob.open(group);
          eq(true, () -> bob.chat(group).getSubscription(dan.id()) != null);
          bob.away();
          get(dan.chat(group).delete(true));
          bob.back().open(group);
          dan.away();
          eq(null, () -> bob.chat(group).getSubscription(dan.id()));
        });
    check(
        "the members survive a stranger, whatever her card is",
        () -> {
          Phone eve = new Phone("eve", 1).signUp(card("eve"));
          eve.open(group);
          for (String json :
              List.of(
                  "{'tel':[{'type':'home','uri':'tel:1'}]}",
                  "'Eve'",
                  "{'fn':['Eve'],'org':'ACME','photo':{'data':'A','size':3000000000}}")) {
            Object card = Tinode.getJsonMapper().readValue(json.replace('\'', '"'), Object.class);
            var meta = new MsgSetMeta.Builder<>().with(new MetaSetDesc<>(card, null)).build();
            get(eve.setMeta("me", meta));
            var rows = get(bob.getMeta(group, MsgGetMeta.sub())).meta.sub;
            eq(true, Arrays.stream(rows).anyMatch(row -> eve.id().equals(row.user)));
          }
          eve.away();
        });
  }
}
