# Apart from alerts.test.yml because these hours are played in larger steps.
rule_files: [alerts.yml]
evaluation_interval: 5m
tests:
  - interval: 5m
    name: a disk that loses a GiB an hour with 50 left, and one that is full
    input_series:
      - series: flotilla_disk_free_bytes{node="n1"}
        values: 53687091200-89478485x120
      - series: flotilla_disk_full{node="n1"}
        values: 0+0x120
      - series: flotilla_disk_full{node="n2"}
        values: 1+0x120
    alert_rule_test:
      - eval_time: 8h
        alertname: FlotillaDiskFillsUp
        exp_alerts:
          - exp_labels: { severity: warning, node: n1 }
            exp_annotations:
              summary: The disk of n1 will be full within three days, as it grows now
              cure: Give it a larger disk, add nodes, or keep messages for a shorter time (keep-messages-s).
      - eval_time: 10m
        alertname: FlotillaDiskFull
        exp_alerts:
          - exp_labels: { severity: critical, node: n2 }
            exp_annotations:
              summary: The disk of n2 is full
              cure: Make space as docs/operating/full-disk.md says. Reading and deleting go on.
  - interval: 5m
    name: the last of the daily backups was taken three days ago
    input_series:
      - series: flotilla_backup_newest_timestamp_seconds{node="n1"}
        values: 3600+0x900
      - series: flotilla_backup_newest_timestamp_seconds{node="n2"}
        values: 0+0x900
      - series: flotilla_backup_interval_seconds{node="n1"}
        values: 86400+0x900
    alert_rule_test:
      - eval_time: 47h
        alertname: FlotillaBackupTooOld
        exp_alerts: []
      - eval_time: 47h
        alertname: FlotillaNoBackup
        exp_alerts: []
      - eval_time: 73h
        alertname: FlotillaBackupTooOld
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: The newest backup is 3d 0h 0m 0s old
              cure: Each node logs why it could not take one, and `flotilla doctor` shows it. Then make one by hand with `flotilla backup create`.
  - interval: 5m
    name: no backup has ever succeeded
    input_series:
      - series: flotilla_backup_newest_timestamp_seconds{node="n1"}
        values: 0+0x900
      - series: flotilla_backup_interval_seconds{node="n1"}
        values: 86400+0x900
    alert_rule_test:
      - eval_time: 72h
        alertname: FlotillaBackupTooOld
        exp_alerts: []
      - eval_time: 20m
        alertname: FlotillaNoBackup
        exp_alerts: []
      - eval_time: 40m
        alertname: FlotillaNoBackup
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: The cluster should back itself up, and no node sees a backup of it
              cure: Each node logs why it could not take one, and `flotilla doctor` shows it. Then make one by hand with `flotilla backup create`.
