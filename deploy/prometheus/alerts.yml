# Alert rules for Prometheus. They expect the job of the nodes' admin addresses to be called `flotilla`,
# and to be one cluster, with all its nodes and edges.
# Check them after a change: promtool check rules alerts.yml && promtool test rules alerts*.test.yml
groups:
  - name: flotilla
    rules:
      - alert: FlotillaNodeDown
        expr: up{job="flotilla"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} does not answer'
          cure: Start it again with the same data folder; if its disk is lost, docs/operating/dead-machine.md has the way. If you have removed it, take it out of the targets of Prometheus.
      - alert: FlotillaClusterDown
        expr: absent(up{job="flotilla"} == 1)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No node answers Prometheus
          cure: Start the nodes. If they run, look at the network to their admin addresses, and at the name of the job, which must be `flotilla`.
      - alert: FlotillaNodeRestarts
        expr: changes(flotilla_process_start_time_seconds[15m]) > 3
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.node }} has started {{ $value }} times in 15 minutes'
          cure: Its log says why it ended, and docs/operating/exit-codes.md what helps. If the log says nothing, the system may have killed it for lack of memory.
      - alert: FlotillaNodeNotWatched
        expr: max(flotilla_meta_members) - count(up{job="flotilla"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'Prometheus does not read {{ $value }} members of the cluster'
          cure: Add their admin addresses to its targets, also those of edges. `flotilla status` names them; see docs/operating/metrics.md.
      - alert: FlotillaPartitionsWithoutLeader
        expr: max(flotilla_groups_leaderless) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: 'A node knows no leader of {{ $value }} partitions'
          cure: Either that node is cut off, or a majority of their replicas is down, and then nobody can write to their topics. Bring the nodes back that `flotilla status` names.
      - alert: FlotillaLeaderStuck
        expr: flotilla_groups_stuck > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.node }} leads {{ $value }} partitions that commit nothing'
          cure: /readyz of the node says what they wait for.
      - alert: FlotillaPublishesFail
        expr: sum(rate(flotilla_publishes_failed_total[2m])) / (sum(rate(flotilla_publishes_failed_total[2m])) + sum(rate(flotilla_publishes_stored_total[2m]))) > 0.05
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value | humanizePercentage }} of all publishes fail'
          cure: '`flotilla doctor` names nodes, links and disks that fail. If it finds nothing, look in the logs for the hook that decides about messages, and in `flotilla top` for too much load.'
      - alert: FlotillaApiCallsFail
        expr: sum(rate(flotilla_api_failed_total[2m])) / sum(rate(flotilla_api_call_seconds_count[2m])) > 0.05
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value | humanizePercentage }} of the calls of the API fail'
          cure: Run `flotilla doctor`. Your program gets the name of the error in each answer, and docs/errors.md says what it means.
      - alert: FlotillaNodeCutOff
        expr: flotilla_peer_up < flotilla_meta_members - 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.node }} has links to only {{ $value }} other nodes'
          cure: Look at the network between the peer addresses, and at nodes that are down.
      - alert: FlotillaDiskFull
        expr: flotilla_disk_full == 1
        labels: { severity: critical }
        annotations:
          summary: 'The disk of {{ $labels.node }} is full'
          cure: Make space as docs/operating/full-disk.md says. Reading and deleting go on.
      - alert: FlotillaDiskFillsUp
        expr: predict_linear(flotilla_disk_free_bytes[6h], 3 * 86400) < 0 and flotilla_disk_full == 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: 'The disk of {{ $labels.node }} will be full within three days, as it grows now'
          cure: Give it a larger disk, add nodes, or keep messages for a shorter time (keep-messages-s).
      - alert: FlotillaStoreDamaged
        expr: flotilla_store_damaged == 1
        labels: { severity: critical }
        annotations:
          summary: 'A file of the store of {{ $labels.node }} is damaged, and no other node can refill it'
          cure: Check the disk, and restore a backup from before the damage. See "Damaged files" in docs/operating/running.md.
      - alert: FlotillaBackupTooOld
        expr: time() - max(flotilla_backup_newest_timestamp_seconds > 0) > 2 * max(flotilla_backup_interval_seconds)
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: 'The newest backup is {{ $value | humanizeDuration }} old'
          cure: Each node logs why it could not take one, and `flotilla doctor` shows it. Then make one by hand with `flotilla backup create`.
      - alert: FlotillaNoBackup
        expr: max(flotilla_backup_newest_timestamp_seconds) == 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The cluster should back itself up, and no node sees a backup of it
          cure: Each node logs why it could not take one, and `flotilla doctor` shows it. Then make one by hand with `flotilla backup create`.
      - alert: FlotillaBackupDamaged
        expr: increase(flotilla_backup_damaged_parts_total[1d]) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.node }} has found damaged parts in the place of the backups'
          cure: It has written them again if the cluster still has their content. Check that disk or bucket, and the backups with `flotilla backup verify`.
      - alert: FlotillaClientCertificateEnds
        expr: (flotilla_client_certificate_end_timestamp_seconds > 0) - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: 'The certificate of {{ $labels.node }} for clients ends within 14 days, or has ended'
          cure: Replace the files of client-tls-cert and client-tls-key. The node takes them without a restart.
      - alert: FlotillaPeerCertificateEnds
        expr: (flotilla_peer_certificate_end_timestamp_seconds > 0) - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: 'The certificate of {{ $labels.node }} for other nodes ends within 14 days, or has ended'
          cure: Replace the files of peer-tls-cert and peer-tls-key, and of peer-tls-ca if it is the authority that ends. The node takes them without a restart. After the end it gets no new links.
      - alert: FlotillaWrongClock
        expr: abs(flotilla_clock_ahead_seconds) > 2
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The clock of {{ $labels.node }} differs by {{ $value }} s from the others'
          cure: Set its clock by NTP. docs/operating/wrong-clock.md has more.
      - alert: FlotillaClockInDoubt
        expr: flotilla_clock_leap_seconds != 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'The time of {{ $labels.node }} is days away from the one that it last knew'
          cure: If the clock is wrong, set it today, before the node believes it and deletes by it. If it is right, as after a long pause, say `flotilla clock trust`. docs/operating/wrong-clock.md has more.
      - alert: FlotillaWrongTime
        expr: abs(flotilla_clock_timestamp_seconds - timestamp(flotilla_clock_timestamp_seconds)) > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The time of {{ $labels.node }} differs by {{ $value | humanizeDuration }} from that of Prometheus'
          cure: Nodes do not notice a time that is wrong on all of them. Compare `flotilla clock` with a clock that you trust. docs/operating/wrong-clock.md has more.
      - alert: FlotillaEventLoopLate
        expr: flotilla_nodejs_eventloop_lag_p99_seconds > 0.25
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.node }} is overloaded: its event loop is {{ $value }} s late'
          cure: Add nodes, or find out with `flotilla top` who causes the load.
      - alert: FlotillaHeapNearlyFull
        expr: flotilla_heap_live_bytes / flotilla_heap_limit_bytes > 0.75
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The heap of {{ $labels.node }} stays {{ $value | humanizePercentage }} full; when it is full, the node ends'
          cure: Restart it with more memory, and half of that as heap (NODE_OPTIONS=--max-old-space-size=MEGABYTES), or add nodes. See "Limits of the machine" in docs/operating/running.md.
      - alert: FlotillaElections
        expr: sum(increase(flotilla_group_elections_by_timeout_total[10m])) > 100
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} elections in ten minutes because no leader was heard'
          cure: The nodes or the network between them are overloaded. Compare with FlotillaEventLoopLate and FlotillaNodeCutOff.
      - alert: FlotillaFilesMissing
        expr: flotilla_files_missing > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.node }} lacks {{ $value }} copies of files that it should have'
          cure: It fetches them from other nodes by itself, and a new node may need hours for that. If the number does not fall, no node has them; the log names them.
      - alert: FlotillaFilesDamaged
        expr: increase(flotilla_files_damaged_total[1d]) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.node }} has found damaged copies of files'
          cure: Check its disk. It replaces them by itself if other nodes have the good bytes; docs/operating/files.md has more.
      - alert: FlotillaBucketFails
        expr: sum(increase(flotilla_files_s3_failures_total[15m])) > 0
        for: 20m
        labels: { severity: warning }
        annotations:
          summary: The bucket keeps failing to take or give files
          cure: '`flotilla doctor` and the log lines of the room `files` say what the S3 server answered, and what helps.'
      - alert: FlotillaBucketLacksFiles
        expr: sum(flotilla_files_s3_missing) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'The bucket lacks {{ $value }} files'
          cure: '`flotilla doctor` says how they come back. Look for what deletes there, such as a rule of the bucket that ends old objects.'
      - alert: FlotillaNeedsRestart
        expr: flotilla_store_manifest_bytes > 256 * 1024 * 1024
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.node }} has written so much since its start that the next one will be slow'
          cure: 'Restart it, one node at a time. That shortens a file of its store, with 2 GiB of which it could not start any more.'
      - alert: FlotillaUnusedFilesStay
        expr: increase(flotilla_files_sweeps_postponed_total[30m]) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.node }} removes no unused files, because a partition does not answer it'
          cure: '`flotilla doctor` names the partition. Bring back its nodes, or the links to them. Until then such files count for the quotas.'
      - alert: FlotillaHookFails
        expr: rate(flotilla_hooks_failed_total[5m]) > 0 and rate(flotilla_hooks_sent_total[5m]) == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'The hook takes no events from {{ $labels.node }}'
          cure: '`flotilla hooks` says why. The events wait, within delivery-keep-s and delivery-keep-bytes.'
      - alert: FlotillaHookBehind
        expr: rate(flotilla_hooks_lag_seconds_sum[5m]) / rate(flotilla_hooks_lag_seconds_count[5m]) > 300
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'The hook takes the events of {{ $labels.node }} more than five minutes late'
          cure: The events of one topic come one after the other. Let the program answer first and work afterwards, or move it nearer. A long `flotilla hooks replay` looks the same.
      - alert: FlotillaHookUndecided
        expr: rate(flotilla_hooks_undecided_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.node }} keeps getting no answer from the hook that decides about messages'
          cure: Look at that program. Meanwhile such messages are stored unchecked, or refused, as its `onFailure` says.
      - alert: FlotillaPushFails
        expr: sum(rate(flotilla_push_failed_total[5m]) + rate(flotilla_push_refused_total[5m])) > 0 and sum(rate(flotilla_push_sent_total[5m])) == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: No push service takes notices
          cure: The lines of the logs that say `a notice was not taken` tell which way fails, and why. See docs/operating/push.md.
      - alert: FlotillaEventsLost
        expr: increase(flotilla_deliveries_lost_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.node }} has given up events that a hook or push service never took'
          cure: '`flotilla hooks` says which receiver fails, and why. A hook is told what it has missed; see docs/integrating.md.'
      - alert: FlotillaNodeIndexes
        expr: max(flotilla_meta_node_indexes_used) > 768
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} of 1,023 node indexes are used; after the last, no dead node can be replaced'
          cure: Each node or edge that joins uses one for ever. Keep the data folders of edges. Before the last is gone, restore a backup into a new cluster (docs/operating/over-the-years.md).
      - alert: FlotillaBug
        expr: increase(flotilla_partition_rules_broken_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: 'A command failed on {{ $labels.node }} because of a bug'
          cure: Please report it with the line of the log that says `a rule failed`.
      - alert: FlotillaRowUnreadable
        expr: increase(flotilla_partition_entities_unreadable_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.node }} refuses a topic or user, because one of its rows cannot be parsed'
          cure: The line of the log that says `a row cannot be parsed` names it, and says what to do.
