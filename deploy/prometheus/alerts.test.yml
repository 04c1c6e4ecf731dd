rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - interval: 15s
    name: a node dies and its partitions go to the others
    input_series:
      - series: up{job="flotilla", instance="n1:6063"}
        values: 1+0x20 0+0x20
      - series: up{job="flotilla", instance="n2:6063"}
        values: 1+0x40
      - series: flotilla_groups_leaderless{node="n2"}
        values: 0+0x20 21 0+0x20
      - series: flotilla_peer_up{node="n2"}
        values: 2+0x20 1+0x20
      - series: flotilla_meta_members{node="n2"}
        values: 3+0x40
    alert_rule_test:
      - eval_time: 5m
        alertname: FlotillaNodeDown
      - eval_time: 7m
        alertname: FlotillaNodeDown
        exp_alerts:
          - exp_labels: { severity: warning, job: flotilla, instance: 'n1:6063' }
            exp_annotations:
              summary: n1:6063 does not answer
              cure: Start it again with the same data folder; if its disk is lost, docs/operating/dead-machine.md has the way. If you have removed it, take it out of the targets of Prometheus.
      - eval_time: 5m30s # an election took less than 30 s
        alertname: FlotillaPartitionsWithoutLeader
      - eval_time: 8m
        alertname: FlotillaNodeCutOff
        exp_alerts:
          - exp_labels: { severity: warning, node: n2 }
            exp_annotations:
              summary: n2 has links to only 1 other nodes
              cure: Look at the network between the peer addresses, and at nodes that are down.
  - interval: 15s
    name: a majority is gone
    input_series:
      - series: flotilla_groups_leaderless{node="n2"}
        values: 0+0x4 64+0x20
    alert_rule_test:
      - eval_time: 2m
        alertname: FlotillaPartitionsWithoutLeader
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: A node knows no leader of 64 partitions
              cure: Either that node is cut off, or a majority of their replicas is down, and then nobody can write to their topics. Bring the nodes back that `flotilla status` names.
  - interval: 15s
    name: a certificate for clients comes near its end, and another node has none
    input_series:
      - series: flotilla_client_certificate_end_timestamp_seconds{node="n1"}
        values: 1209720+0x20 # 14 days and 2 minutes
      - series: flotilla_client_certificate_end_timestamp_seconds{node="n2"}
        values: 0+0x20
    alert_rule_test:
      - eval_time: 1m
        alertname: FlotillaClientCertificateEnds
      - eval_time: 3m
        alertname: FlotillaClientCertificateEnds
        exp_alerts:
          - exp_labels: { severity: warning, node: n1 }
            exp_annotations:
              summary: The certificate of n1 for clients ends within 14 days, or has ended
              cure: Replace the files of client-tls-cert and client-tls-key. The node takes them without a restart.
  - interval: 15s
    name: a certificate for other nodes comes near its end, and another node has none
    input_series:
      - series: flotilla_peer_certificate_end_timestamp_seconds{node="n1"}
        values: 1209720+0x20 # 14 days and 2 minutes
      - series: flotilla_peer_certificate_end_timestamp_seconds{node="n2"}
        values: 0+0x20
    alert_rule_test:
      - eval_time: 1m
        alertname: FlotillaPeerCertificateEnds
      - eval_time: 3m
        alertname: FlotillaPeerCertificateEnds
        exp_alerts:
          - exp_labels: { severity: warning, node: n1 }
            exp_annotations:
              summary: The certificate of n1 for other nodes ends within 14 days, or has ended
              cure: Replace the files of peer-tls-cert and peer-tls-key, and of peer-tls-ca if it is the authority that ends. The node takes them without a restart. After the end it gets no new links.
  - interval: 1m
    name: three quarters of the node indexes are used
    input_series:
      - series: flotilla_meta_node_indexes_used{node="n1"}
        values: 768 768 769
    alert_rule_test:
      - eval_time: 1m
        alertname: FlotillaNodeIndexes
      - eval_time: 2m
        alertname: FlotillaNodeIndexes
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: 769 of 1,023 node indexes are used; after the last, no dead node can be replaced
              cure: Each node or edge that joins uses one for ever. Keep the data folders of edges. Before the last is gone, restore a backup into a new cluster (docs/operating/over-the-years.md).
  - interval: 15s
    name: one node has started with a clock that is 30 days ahead, and another one is right
    input_series:
      - series: flotilla_clock_leap_seconds{node="n1"}
        values: 2592000+0x40
      - series: flotilla_clock_timestamp_seconds{node="n1"}
        values: 2592000+15x40
      - series: flotilla_clock_leap_seconds{node="n2"}
        values: 0+0x40
      - series: flotilla_clock_timestamp_seconds{node="n2"}
        values: 0+15x40
    alert_rule_test:
      - eval_time: 3m
        alertname: FlotillaClockInDoubt
        exp_alerts:
          - exp_labels: { severity: critical, node: n1 }
            exp_annotations:
              summary: The time of n1 is days away from the one that it last knew
              cure: If the clock is wrong, set it today, before the node believes it and deletes by it. If it is right, as after a long pause, say `flotilla clock trust`. docs/operating/wrong-clock.md has more.
      - eval_time: 6m
        alertname: FlotillaWrongTime
        exp_alerts:
          - exp_labels: { severity: warning, node: n1 }
            exp_annotations:
              summary: The time of n1 differs by 30d 0h 0m 0s from that of Prometheus
              cure: Nodes do not notice a time that is wrong on all of them. Compare `flotilla clock` with a clock that you trust. docs/operating/wrong-clock.md has more.
  - interval: 1m
    name: a disk rots under the store, the uploaded files and the backups of one node
    input_series:
      - series: flotilla_store_damaged{node="n1"}
        values: 0 0 1 1
      - series: flotilla_files_damaged_total{node="n1"}
        values: 0 0 1 1
      - series: flotilla_backup_damaged_parts_total{node="n1"}
        values: 0 0 2 2
    alert_rule_test:
      - { eval_time: 1m, alertname: FlotillaStoreDamaged }
      - { eval_time: 1m, alertname: FlotillaFilesDamaged }
      - { eval_time: 1m, alertname: FlotillaBackupDamaged }
      - eval_time: 3m
        alertname: FlotillaStoreDamaged
        exp_alerts:
          - exp_labels: { severity: critical, node: n1 }
            exp_annotations:
              summary: A file of the store of n1 is damaged, and no other node can refill it
              cure: Check the disk, and restore a backup from before the damage. See "Damaged files" in docs/operating/running.md.
      - eval_time: 3m
        alertname: FlotillaFilesDamaged
        exp_alerts:
          - exp_labels: { severity: warning, node: n1 }
            exp_annotations:
              summary: n1 has found damaged copies of files
              cure: Check its disk. It replaces them by itself if other nodes have the good bytes; docs/operating/files.md has more.
      - eval_time: 3m
        alertname: FlotillaBackupDamaged
        exp_alerts:
          - exp_labels: { severity: warning, node: n1 }
            exp_annotations:
              summary: n1 has found damaged parts in the place of the backups
              cure: It has written them again if the cluster still has their content. Check that disk or bucket, and the backups with `flotilla backup verify`.
  - interval: 1m
    name: one heap stays nearly full, and another is so only for a moment
    input_series:
      - { series: 'flotilla_heap_live_bytes{node="n1"}', values: 300 800+0x9 }
      - { series: 'flotilla_heap_limit_bytes{node="n1"}', values: 1000+0x10 }
      - { series: 'flotilla_heap_live_bytes{node="n2"}', values: 300 900 900 300+0x3 900+0x3 }
      - { series: 'flotilla_heap_limit_bytes{node="n2"}', values: 1000+0x10 }
    alert_rule_test:
      - { eval_time: 4m, alertname: FlotillaHeapNearlyFull }
      - eval_time: 8m
        alertname: FlotillaHeapNearlyFull
        exp_alerts:
          - exp_labels: { severity: warning, node: n1 }
            exp_annotations:
              summary: The heap of n1 stays 80% full; when it is full, the node ends
              cure: Restart it with more memory, and half of that as heap (NODE_OPTIONS=--max-old-space-size=MEGABYTES), or add nodes. See "Limits of the machine" in docs/operating/running.md.
  - interval: 1m
    name: the last node dies, and with it all metrics that could tell
    input_series:
      - { series: 'up{job="flotilla", instance="n1:6063"}', values: 0+0x9 }
      - { series: 'up{job="flotilla", instance="n2:6063"}', values: 1+0x4 0+0x4 }
    alert_rule_test:
      - { eval_time: 4m, alertname: FlotillaClusterDown }
      - eval_time: 7m
        alertname: FlotillaClusterDown
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: No node answers Prometheus
              cure: Start the nodes. If they run, look at the network to their admin addresses, and at the name of the job, which must be `flotilla`.
  - interval: 1m
    name: the job has another name
    input_series:
      - { series: 'up{job="chat", instance="n1:6063"}', values: 1+0x3 }
    alert_rule_test:
      - eval_time: 2m
        alertname: FlotillaClusterDown
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: No node answers Prometheus
              cure: Start the nodes. If they run, look at the network to their admin addresses, and at the name of the job, which must be `flotilla`.
  - interval: 1m
    name: one node ends again and again but is never down for long, and another is restarted twice
    input_series:
      - { series: 'up{job="flotilla", instance="n1:6063"}', values: 1 0 1 0 1 0 1 0 1 1 }
      - { series: 'flotilla_process_start_time_seconds{node="n1"}', values: 1 stale 2 stale 3 stale 4 stale 5 5 }
      - { series: 'flotilla_process_start_time_seconds{node="n2"}', values: 1 1 2 2 2 3+0x4 }
    alert_rule_test:
      - { eval_time: 7m, alertname: FlotillaNodeRestarts }
      - eval_time: 9m
        alertname: FlotillaNodeRestarts
        exp_alerts:
          - exp_labels: { severity: warning, node: n1 }
            exp_annotations:
              summary: n1 has started 4 times in 15 minutes
              cure: Its log says why it ended, and docs/operating/exit-codes.md what helps. If the log says nothing, the system may have killed it for lack of memory.
  - interval: 1m
    name: a node starts two edges, of which Prometheus hears only later
    input_series:
      - { series: 'up{job="flotilla", instance="n1:6063"}', values: 1+0x20 }
      - { series: 'up{job="flotilla", instance="e1:6063"}', values: _x17 1+0x3 }
      - { series: 'up{job="flotilla", instance="e2:6063"}', values: _x17 1+0x3 }
      - { series: 'flotilla_meta_members{node="n1"}', values: 3+0x20 }
    alert_rule_test:
      - { eval_time: 14m, alertname: FlotillaNodeNotWatched }
      - eval_time: 16m
        alertname: FlotillaNodeNotWatched
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: Prometheus does not read 2 members of the cluster
              cure: Add their admin addresses to its targets, also those of edges. `flotilla status` names them; see docs/operating/metrics.md.
      - { eval_time: 18m, alertname: FlotillaNodeNotWatched }
  - interval: 1m
    name: hooks fail n1 for good, and n2 now and then
    input_series:
      - { series: 'flotilla_hooks_failed_total{node="n1"}', values: 0+1x15 }
      - { series: 'flotilla_hooks_sent_total{node="n1"}', values: 7+0x15 }
      - { series: 'flotilla_hooks_undecided_total{node="n1"}', values: 0+1x15 }
      - { series: 'flotilla_deliveries_lost_total{node="n1"}', values: 0+0x13 1 1 }
      - { series: 'flotilla_hooks_failed_total{node="n2"}', values: 0+1x15 }
      - { series: 'flotilla_hooks_sent_total{node="n2"}', values: 0+9x15 }
      - { series: 'flotilla_hooks_undecided_total{node="n2"}', values: 0 1+0x14 }
      - { series: 'flotilla_hooks_lag_seconds_sum{node="n2"}', values: 0+5400x15 }
      - { series: 'flotilla_hooks_lag_seconds_count{node="n2"}', values: 0+9x15 }
      - { series: 'flotilla_hooks_lag_seconds_sum{node="n3"}', values: 0+5400x15 }
      - { series: 'flotilla_hooks_lag_seconds_count{node="n3"}', values: 0+900x15 }
    alert_rule_test:
      - eval_time: 12m
        alertname: FlotillaHookBehind
        exp_alerts:
          - exp_labels: { severity: warning, node: n2 }
            exp_annotations:
              summary: The hook takes the events of n2 more than five minutes late
              cure: The events of one topic come one after the other. Let the program answer first and work afterwards, or move it nearer. A long `flotilla hooks replay` looks the same.
      - { eval_time: 9m, alertname: FlotillaHookFails }
      - { eval_time: 9m, alertname: FlotillaEventsLost }
      - eval_time: 12m
        alertname: FlotillaHookFails
        exp_alerts:
          - exp_labels: { severity: warning, node: n1 }
            exp_annotations:
              summary: The hook takes no events from n1
              cure: '`flotilla hooks` says why. The events wait, within delivery-keep-s and delivery-keep-bytes.'
      - eval_time: 12m
        alertname: FlotillaHookUndecided
        exp_alerts:
          - exp_labels: { severity: warning, node: n1 }
            exp_annotations:
              summary: n1 keeps getting no answer from the hook that decides about messages
              cure: Look at that program. Meanwhile such messages are stored unchecked, or refused, as its `onFailure` says.
      - eval_time: 15m
        alertname: FlotillaEventsLost
        exp_alerts:
          - exp_labels: { severity: warning, node: n1 }
            exp_annotations:
              summary: n1 has given up events that a hook or push service never took
              cure: '`flotilla hooks` says which receiver fails, and why. A hook is told what it has missed; see docs/integrating.md.'
  - interval: 1m
    name: unused files stay for long on one node, and for a moment on another
    input_series:
      - { series: 'flotilla_files_sweeps_postponed_total{node="n1"}', values: 0+2x70 }
      - { series: 'flotilla_files_sweeps_postponed_total{node="n2"}', values: 0 2+0x69 }
    alert_rule_test:
      - { eval_time: 25m, alertname: FlotillaUnusedFilesStay }
      - eval_time: 70m
        alertname: FlotillaUnusedFilesStay
        exp_alerts:
          - exp_labels: { severity: warning, node: n1 }
            exp_annotations:
              summary: n1 removes no unused files, because a partition does not answer it
              cure: '`flotilla doctor` names the partition. Bring back its nodes, or the links to them. Until then such files count for the quotas.'
  - interval: 1m
    name: the manifest of a store grows
    input_series:
      - { series: 'flotilla_store_manifest_bytes{node="n1"}', values: 0+10000000x30 }
    alert_rule_test:
      - { eval_time: 25m, alertname: FlotillaNeedsRestart }
      - eval_time: 30m
        alertname: FlotillaNeedsRestart
        exp_alerts:
          - exp_labels: { severity: warning, node: n1 }
            exp_annotations:
              summary: n1 has written so much since its start that the next one will be slow
              cure: 'Restart it, one node at a time. That shortens a file of its store, with 2 GiB of which it could not start any more.'
  - interval: 1m
    name: clients get errors for a moment, and later for good, while all nodes are ready
    input_series:
      - { series: 'flotilla_publishes_stored_total{node="n1"}', values: 0+60x10 600+0x10 }
      - { series: 'flotilla_publishes_failed_total{node="n1"}', values: 0 0 50+0x8 110+60x10 }
      - { series: 'flotilla_api_call_seconds_count{node="n1"}', values: 0+60x21 }
      - { series: 'flotilla_api_failed_total{node="n1"}', values: 0 0 50+0x8 80+30x10 }
    alert_rule_test:
      - { eval_time: 3m, alertname: FlotillaPublishesFail }
      - { eval_time: 6m, alertname: FlotillaPublishesFail }
      - { eval_time: 6m, alertname: FlotillaApiCallsFail }
      - eval_time: 15m
        alertname: FlotillaPublishesFail
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: 100% of all publishes fail
              cure: '`flotilla doctor` names nodes, links and disks that fail. If it finds nothing, look in the logs for the hook that decides about messages, and in `flotilla top` for too much load.'
      - eval_time: 15m
        alertname: FlotillaApiCallsFail
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: 50% of the calls of the API fail
              cure: Run `flotilla doctor`. Your program gets the name of the error in each answer, and docs/errors.md says what it means.
  - interval: 1m
    name: some devices fail, and later all
    input_series:
      - { series: 'flotilla_push_sent_total{node="n1"}', values: 0+9x15 135+0x20 }
      - { series: 'flotilla_push_failed_total{node="n1"}', values: 0+1x36 }
      - { series: 'flotilla_push_refused_total{node="n1"}', values: 0+0x36 }
    alert_rule_test:
      - { eval_time: 15m, alertname: FlotillaPushFails }
      - eval_time: 32m
        alertname: FlotillaPushFails
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: No push service takes notices
              cure: The lines of the logs that say `a notice was not taken` tell which way fails, and why. See docs/operating/push.md.
  - interval: 1m
    name: the bucket fails for a moment, later for good, and lacks files
    input_series:
      - { series: 'flotilla_files_s3_failures_total{node="n1"}', values: 0 0 9+0x28 10+1x30 }
      - { series: 'flotilla_files_s3_missing{node="n1"}', values: 0 2+0x5 0+0x10 5+0x43 }
    alert_rule_test:
      - { eval_time: 16m, alertname: FlotillaBucketFails }
      - { eval_time: 25m, alertname: FlotillaBucketFails }
      - { eval_time: 6m, alertname: FlotillaBucketLacksFiles }
      - eval_time: 55m
        alertname: FlotillaBucketFails
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: The bucket keeps failing to take or give files
              cure: '`flotilla doctor` and the log lines of the room `files` say what the S3 server answered, and what helps.'
      - eval_time: 55m
        alertname: FlotillaBucketLacksFiles
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: The bucket lacks 5 files
              cure: '`flotilla doctor` says how they come back. Look for what deletes there, such as a rule of the bucket that ends old objects.'
