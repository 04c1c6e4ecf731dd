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
              cure: The others have taken over its partitions. Start it again with the same data folder; if its disk is lost, docs/operating/changing-the-cluster.md has the way.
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
