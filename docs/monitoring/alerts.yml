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
      - alert: CubeFSMasterFiles
        expr: process_open_fds{job="cfs-master"} / process_max_fds{job="cfs-master"} > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Master {{ $labels.instance }} is close to its open file limit"
