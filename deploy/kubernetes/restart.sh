#!/bin/sh
# Starts the pods anew, one after the other, so that they take a new image or cluster file. It evicts them, and the
# disruption budget refuses that while another pod is not ready. You may end it with Ctrl-C, and run it again.
set -eu

# A node may learn only after some seconds that it needs snapshots. The next one must not stop before.
settle_s=30

field() { kubectl -n chat get pod "$1" --ignore-not-found -o "jsonpath={$2}"; }
is_ready() { [ "$(field "$1" '.status.conditions[?(@.type=="Ready")].status')" = True ]; }
is_other_than() { uid=$(field "$1" .metadata.uid) && [ "$uid" != "$2" ]; }
evict() {
  printf '{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":"%s"}}' "$1" |
    kubectl create --raw "/api/v1/namespaces/chat/pods/$1/eviction" -f - >/dev/null
}

pods=$(kubectl -n chat get pods -l app=flotilla -o 'jsonpath={.items[*].metadata.name}')
for pod in $pods; do
  old=$(field "$pod" .metadata.uid)
  until evict "$pod"; do sleep 5; done
  echo "$pod stops; waiting until it is ready again"
  until is_other_than "$pod" "$old" && is_ready "$pod"; do sleep 2; done
  sleep $settle_s
done
echo 'all pods were started anew'
