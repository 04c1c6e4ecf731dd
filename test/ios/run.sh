#!/bin/sh
# Builds the SDK and the database of Tinode's iOS app on Linux, and drives them against three nodes of Flotilla.
# Needs Node, the headers of SQLite, and swiftc 6.0 (Debian 13: swiftlang, swiftlang-dev, libsqlite3-dev).
#   npm run build && IOS=<git directory of github.com/tinode/ios> \
#     SQLITE=<that of github.com/stephencelis/SQLite.swift> [PORT=21000] test/ios/run.sh
# Every frame goes to dist/ios/wire.log. After a change of this file or Linux.swift, remove dist/ios.
set -eu
IOS=$(cd "${IOS:?name the git directory of github.com/tinode/ios}" && pwd)
SQLITE=$(cd "${SQLITE:?name the git directory of github.com/stephencelis/SQLite.swift}" && pwd)
COMMIT=68c9f73c24625d0c479e4f721f89caf32e4bfad8        # master of 2025-08-16
SQLITE_COMMIT=392dd6058624d9f6c5b4c769d165ddd8c7293394 # 0.15.4, as in the app's Podfile.lock
here=$(cd "$(dirname "$0")" && pwd)
dist=$here/../../dist
mkdir -p "$dist/ios" && cd "$dist/ios"

compile() { swiftc -swift-version 5 -suppress-warnings -wmo -I . -L . -Xlinker -rpath -Xlinker '$ORIGIN' "$@"; }
library() { compile -enable-testing -emit-library -emit-module -module-name "$@"; }

if [ ! -f libSQLite.so ]; then
  git --git-dir="$SQLITE" archive $SQLITE_COMMIT Sources/SQLite | tar x
  for name in SQLite3 SwiftToolchainCSQLite; do
    echo '#include <sqlite3.h>' >$name.h
    echo "module $name [system] { header \"$name.h\" link \"sqlite3\" export * }"
  done >module.modulemap
  library SQLite $(find Sources -name '*.swift')
fi
if [ ! -f libTinodeSDK.so ]; then
  git --git-dir="$IOS" archive $COMMIT TinodeSDK TinodiosDB | tar x
  # These need Apple's systems. Linux.swift stands in for the first two.
  rm TinodeSDK/WebSocket.swift TinodeSDK/Log.swift TinodiosDB/SharedUtils.swift TinodiosDB/ConnectionSettingsHelper.swift
  sed -i '/^import UIKit/d; s/URLSessionWebSocketTask.CloseCode/CloseCode/' TinodeSDK/*.swift TinodeSDK/model/*.swift
  # Linux has neither bundles nor selectors.
  sed -i 's/Bundle.main.object(.*as! String/"1.24.3"/; s/@objc //; /target: self,/d; /selector: #selector/d; /userInfo: nil,/d
    s/repeats: true)/repeats: true) { [weak self] _ in turn { self?.expireFutures() } }/' TinodeSDK/Tinode.swift
  # A database for each phone, in memory.
  sed -i 's/private init()/init()/; s/private func initDb/func initDb/; s/BaseDb.sharedInstance.uid/self.uid/
    /var documentsDirectory/,/self.pathToDatabase =/c self.pathToDatabase = ":memory:"' TinodiosDB/BaseDb.swift
  sed -i 's/BaseDb.sharedInstance/dbh!/' TinodiosDB/SqlStore.swift
  library TinodeSDK -lSQLite "$here/Linux.swift" $(find TinodeSDK TinodiosDB -name '*.swift')
fi
compile "$here"/checks/*.swift -lTinodeSDK -lSQLite -o checks
rm -rf cluster cluster.log
exec node "$here/cluster.mjs" "$dist/src/cli/flotilla.cjs" "${PORT:-21000}"
