# Alert rules for Prometheus. The job that scrapes the masters must be named cfs-master.
groups:
  - name: cfs-master
    rules:
      - alert: CubeFSNeedsHelp
        expr: max by (code) (cfs_master_problems{severity="error"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.code }}: {{ $value }}"
          description: "Clients are blocked, or data is at risk. Run cfs-master ctl health for details."
      - alert: CubeFSNeedsCare
        expr: max by (code) (cfs_master_problems{severity="warning"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.code }}: {{ $value }}"
          description: "CubeFS is available, but another failure may cause an outage. Run cfs-master ctl health for details."
      - alert: CubeFSMasterDown
        expr: up{job="cfs-master"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Master {{ $labels.instance }} is unreachable"
      - alert: CubeFSAllMastersDown
        expr: max(up{job="cfs-master"}) == 0 or absent(up{job="cfs-master"})
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "All masters are unreachable: mounts and cluster changes fail"
      - alert: CubeFSBackupOld
        expr: time() - cfs_master_last_backup_timestamp_seconds > 2 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Master {{ $labels.instance }} has not written a backup for two days"
      - alert: CubeFSCertificateExpires
        expr: cfs_master_certificate_end_timestamp_seconds - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A certificate on master {{ $labels.instance }} expires within 14 days"
      - alert: CubeFSWithoutLeader
        expr: min(cfs_master_master_no_leader) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The masters have no leader: cluster changes fail"
          description: "Start the masters that are down. The logs of the running masters list them."
      - alert: CubeFSLeaderOverloaded
        expr: cfs_master_problems{code="LEADER_OVERLOADED"} > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Master {{ $labels.instance }} is behind with the reports of nodes"
          description: "Give it more CPU, or check the network from the nodes to it."
      - alert: CubeFSVolumeFull
        expr: max by (volName) (cfs_master_vol_usage_ratio) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Volume {{ $labels.volName }} is {{ $value | humanizePercentage }} full"
      - alert: CubeFSDataNodesFull
        expr: max(cfs_master_dataNodes_used_GB) / max(cfs_master_dataNodes_total_GB) > 0.85
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Data nodes are {{ $value | humanizePercentage }} full: add capacity"
      - alert: CubeFSHealingStalled
        expr: max(cfs_master_autopilot_waiting_partitions{duty="heal"} and cfs_master_autopilot_on == 1 and cfs_master_autopilot_moves == 0) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions need healing, but no repair is running"
          description: "Run cfs-master ctl autopilot for the reason."
      - alert: CubeFSAutopilotHeld
        # Its window and daily budget hold balance in normal operation.
        expr: max by (duty) (cfs_master_autopilot_held{duty!="balance"} and cfs_master_autopilot_on == 1 and cfs_master_autopilot_left_bytes > 0) == 1
        for: 12h
        labels: {severity: warning}
        annotations:
          summary: "The autopilot's {{ $labels.duty }} duty has work, but has been held for 12 hours"
          description: "Run cfs-master ctl autopilot for the brake."
      - alert: CubeFSDataNodesUneven
        expr: max by (zone, media) (cfs_master_autopilot_spread_ratio) > 0.2 unless on () max_over_time(cfs_master_autopilot_moves{duty="balance"}[1d]) > 0
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "Data node usage in zone {{ $labels.zone }} differs by {{ $value | humanizePercentage }}, and nothing is being balanced"
          description: "Run cfs-master ctl autopilot plan balance."
      - alert: CubeFSMasterFiles
        expr: process_open_fds{job="cfs-master"} / process_max_fds{job="cfs-master"} > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Master {{ $labels.instance }} is close to its open file limit"
