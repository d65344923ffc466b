# Alerts for Kahuna; see docs/reference/alerts.md. Each cluster is one scrape job, whose name begins with "kahuna".
groups:
  - name: kahuna
    rules:
      - alert: KahunaClusterDown
        expr: max by (job) (up{job=~"kahuna.*"}) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Prometheus reaches no node of {{ $labels.job }}"
          description: "Start the nodes. If they run, check admin-bind and the network."

      - alert: KahunaSlotsUnserved
        expr: kahuna_slots_unserved > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} knows no leader for {{ $value }} slots"
          description: "Requests for these slots fail. Bring back a majority of the replicas; KAHUNA.CLUSTER PARTITIONS names them."

      - alert: KahunaReplicasDisagree
        expr: increase(kahuna_scrub_undecided_total[30m]) > 0
        labels:
          severity: critical
        annotations:
          summary: "Replicas of a partition led by {{ $labels.instance }} differ, and no majority says which is right"
          description: "Bring back replicas that are away, or rebuild the one that you distrust. The node's log names the keys."

      - alert: KahunaClocksApart
        expr: increase(kahuna_timestamps_refused_total[10m]) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} refuses transactions because clocks differ by more than a minute"
          description: "Set the clocks of all machines."

      - alert: KahunaRequestsFail
        expr: |
          sum by (job, instance) (rate(kahuna_errors_total{prefix=~"UNCERTAIN|TRYAGAIN|CLUSTERDOWN"}[5m]))
          > 0.01 * sum by (job, instance) (rate(kahuna_commands_total[5m]))
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "More than 1 % of the commands at {{ $labels.instance }} cannot be served"
          description: "Look for elections, a slow disk, overload, or transactions that compete for the same keys."

      - alert: KahunaDiskFull
        expr: kahuna_disk_low == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The free disk space of {{ $labels.instance }} is below disk-reserve"
          description: "Writes that add data are refused unless a majority of other replicas has space. Delete keys or add disk space."

      - alert: KahunaDiskFillingUp
        expr: kahuna_disk_free_bytes - kahuna_disk_reserve_bytes < 0.1 * kahuna_disk_total_bytes and kahuna_disk_low == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Less than a tenth of the disk of {{ $labels.instance }} is left above disk-reserve"
          description: "Delete keys, shorten version-retention, release holds, or add disk space."

      - alert: KahunaDiskStalled
        expr: kahuna_node_sick{reason="stalled-disk"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The disk of {{ $labels.instance }} has stalled"
          description: "The node stores no writes, so its partitions have one replica less. Check or replace the disk."

      - alert: KahunaNodeSick
        expr: kahuna_node_sick{reason!="stalled-disk"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is much slower than the other nodes: {{ $labels.reason }}"
          description: "The node takes no leaderships until it has recovered. Check its disk, its machine and its CPU limit."

      - alert: KahunaNodeDown
        expr: up{job=~"kahuna.*"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus cannot reach {{ $labels.instance }}"
          description: "Start the node. If its machine is lost, use KAHUNA.CLUSTER REPLACE or REMOVE. On Kubernetes, delete the claim and the pod instead."

      - alert: KahunaNodeNotReady
        expr: kahuna_ready == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} runs but is not ready"
          description: "One of its replicas knows no leader. Read the node's log."

      - alert: KahunaPeerUnreachable
        expr: min by (job, peer) (kahuna_node_connected) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A node of {{ $labels.job }} has no link to {{ $labels.peer }}"
          description: "If the peer runs, check the network and the cluster secret."

      - alert: KahunaReplicasMissing
        expr: max by (job, partition) (kahuna_partition_replicas_missing) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Partition {{ $labels.partition }} of {{ $labels.job }} lacks replicas"
          description: "Bring back the nodes that are away, or add one. KAHUNA.CLUSTER BALANCE PLAN shows the repairs."

      - alert: KahunaReshapingStuck
        expr: max by (job, partition) (kahuna_partition_moving + kahuna_partition_splitting + kahuna_partition_merging) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Partition {{ $labels.partition }} of {{ $labels.job }} has been moving or splitting for an hour"
          description: "Check that its nodes are connected, and that snapshot-rate suits the partition's size."

      - alert: KahunaReplicaBehind
        expr: |
          kahuna_replica_applied_index
          < on (job, partition) group_left () max by (job, partition) (kahuna_replica_commit_index offset 2m)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Partition {{ $labels.partition }} of {{ $labels.job }} is more than two minutes behind on {{ $labels.instance }}"
          description: "Check the disk and the network of that node. A new replica is behind until its copy is complete."

      - alert: KahunaReplicaDamaged
        expr: kahuna_replica_quarantined == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Partition {{ $labels.partition }} of {{ $labels.job }} is damaged on {{ $labels.instance }}"
          description: "The replica is rebuilt from its leader. Check the disk of that node."

      - alert: KahunaReplicaRebuilt
        expr: increase(kahuna_scrub_condemned_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} found a replica that differed from the others"
          description: "The node's log names the replica. Check its disk."

      - alert: KahunaFrequentElections
        expr: max by (job, partition) (changes(kahuna_replica_term[15m])) > 5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Partition {{ $labels.partition }} of {{ $labels.job }} keeps electing leaders"
          description: "Look for an overloaded node, a slow disk or lost packets."

      - alert: KahunaClockDrift
        expr: max by (job, instance) (abs(kahuna_replica_clock_difference_seconds)) > 2
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from that of its partitions"
          description: "Check NTP. If all nodes report it, see docs/operations/troubleshooting.md#clocks-differ."

      - alert: KahunaSlowCommands
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (
            rate(kahuna_command_seconds_bucket[5m]) unless on (job, instance, command) kahuna_command_blocking
          )) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "1 % of the commands at {{ $labels.instance }} take more than 250 ms"
          description: "Read the slow log in the console of that node."

      # Without lock-keys, the kind "key" includes idempotency keys and cache entries, which are meant to expire.
      - alert: KahunaLeasesExpire
        expr: |
          sum by (job, kind) (
            increase(kahuna_lock_expirations_total{kind!="key"}[10m])
            or increase(kahuna_lock_expirations_total[10m]) and on (job, instance) kahuna_lock_keys_configured > 0
          ) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Leases of the kind {{ $labels.kind }} keep expiring without a release in {{ $labels.job }}"
          description: "Holders crash or outlast their leases. See docs/operations/locks.md#leases-that-expire."

      - alert: KahunaBackupFailed
        expr: increase(kahuna_backup_failures_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "A backup, or its verification, has failed at {{ $labels.instance }}"
          description: "KAHUNA.BACKUP STATUS and the log of that node give the reason."

      - alert: KahunaConnectionsRefused
        expr: rate(kahuna_connections_refused_total[2m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refuses clients"
          description: "Check maxclients, the limit on open files, and protected-mode."

      - alert: KahunaLoginsFail
        expr: rate(kahuna_authentication_failures_total[5m]) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "More than one login a second fails at {{ $labels.instance }}"
          description: "ACL LOG names the users and the addresses."
