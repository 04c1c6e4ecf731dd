#!/bin/sh
# Builds the SDK of Tinode's Android app, unchanged, and drives it against three nodes of Flotilla. Needs JDK 17, Maven, Node.
#   npm run build && TINDROID=<git directory of github.com/tinode/tindroid> [PORT=21000] test/android/run.sh
# Every frame goes to dist/android/wire.log.
set -eu
TINDROID=$(cd "${TINDROID:?name the git directory of github.com/tinode/tindroid}" && pwd)
COMMIT=a3c77d2cbddc15d2b94e1464743b41afafe98afd # v0.25.2
JARS='com.fasterxml.jackson.core:jackson-databind:2.20.1 com.fasterxml.jackson.core:jackson-core:2.20.1
  com.fasterxml.jackson.core:jackson-annotations:2.20 org.java-websocket:Java-WebSocket:1.5.3 com.ibm.icu:icu4j:77.1
  org.jetbrains:annotations:26.0.2-1 org.slf4j:slf4j-api:1.7.25 org.slf4j:slf4j-nop:1.7.25'
here=$(cd "$(dirname "$0")" && pwd)
dist=$here/../../dist
mkdir -p "$dist/android/src" && cd "$dist/android"
if [ ! -d classes/co ]; then
  items=$(echo $JARS | sed -E 's#([^: ]+):([^: ]+):([^ ]+)#<dependency><groupId>\1</groupId><artifactId>\2</artifactId><version>\3</version></dependency>#g')
  echo "<project><modelVersion>4.0.0</modelVersion><groupId>x</groupId><artifactId>x</artifactId><version>1</version><dependencies>$items</dependencies></project>" >pom.xml
  mvn -q -B org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy-dependencies -DoutputDirectory=lib
  git --git-dir="$TINDROID" archive $COMMIT tinodesdk/src/main/java | tar x -C src
  echo 'package co.tinode.tinodesdk; class BuildConfig { static final String VERSION_NAME = "0.25.2"; }' >src/BuildConfig.java
  # The SDK swallows what it cannot decode and only logs it, so the scenarios read its warnings.
  cat >src/Log.java <<'JAVA'
package android.util;
public class Log {
  public static final java.util.Queue<String> warnings = new java.util.concurrent.ConcurrentLinkedQueue<>();
  public static void d(String tag, String text, Throwable... e) {}
  public static void i(String tag, String text, Throwable... e) {}
  public static void e(String tag, String text, Throwable... e) { w(tag, text, e); }
  public static void w(String tag, String text, Throwable... e) {
    if (!tag.equals("Connection")) warnings.add(text + (e.length > 0 ? " " + e[0] + " at " + e[0].getStackTrace()[0] : ""));
  }
}
JAVA
  javac -nowarn -encoding UTF-8 -cp 'lib/*' -d classes $(find src -name '*.java')
fi
javac -nowarn -encoding UTF-8 -cp 'classes:lib/*' -d classes "$here"/*.java
rm -rf cluster cluster.log
exec java -cp 'classes:lib/*' phone.Main "$dist/src/cli/flotilla.cjs" "${PORT:-21000}"
