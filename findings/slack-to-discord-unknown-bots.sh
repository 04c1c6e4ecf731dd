#!/usr/bin/env bash
# slack-to-discord 1.3.0 (Python) takes a team's history from Slack to Discord, and names a webhook only at its first message. It notes the name
# when it meets a new `bot_id`, and looks up the author by that id only then. All later messages of that webhook are from "[unknown]". Prints the
# authors that it finds for three messages of one webhook; exits 0 while that is so.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
python3 -m pip install --quiet --disable-pip-version-check --root-user-action ignore --target python slack-to-discord==1.3.0
PYTHONPATH=python python3 - <<'PY'
import json, pathlib
from slack_to_discord.importer import slack_channel_messages
day = [
    {"type": "message", "subtype": "bot_message", "bot_id": "B024BE7LH", "username": "Jenkins", "text": f"Build {n} passed", "ts": f"170000000{n}.000100"}
    for n in (1, 2, 3)
]
channel = pathlib.Path("export/builds")
channel.mkdir(parents=True)
(channel / "2023-11-14.json").write_text(json.dumps(day))
messages = list(slack_channel_messages("export", "builds", channels={}, users={}, emoji_map={}, pins=set(), date_format="%F", time_format="%R"))
for message in messages:
    print(f"{message['userinfo'][0]}: {message['text']}")
raise SystemExit(0 if [message["userinfo"][0] for message in messages] == ["Jenkins", "[unknown]", "[unknown]"] else 1)
PY
