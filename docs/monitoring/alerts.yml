# Alert rules for Prometheus. The job that asks the masters for /metrics has to be called cfs-master.
groups:
  - name: cfs-master
    rules:
      - alert: CubeFSNeedsHelp
        expr: max by (code) (cfs_master_problems{severity="error"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.code }}: {{ $value }}"
          description: "Clients wait, or data may be lost. cfs-master ctl health says what to do."
      - alert: CubeFSNeedsCare
        expr: max by (code) (cfs_master_problems{severity="warning"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.code }}: {{ $value }}"
          description: "CubeFS works, and one failure more may change that. cfs-master ctl health says what to do."
      - alert: CubeFSMasterDown
        expr: up{job="cfs-master"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The master {{ $labels.instance }} does not answer"
      - alert: CubeFSAllMastersDown
        expr: max(up{job="cfs-master"}) == 0 or absent(up{job="cfs-master"})
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No master answers: nothing can be mounted or changed"
      - alert: CubeFSBackupOld
        expr: time() - cfs_master_last_backup_timestamp_seconds > 2 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The master {{ $labels.instance }} has written no backup for two days"
      - alert: CubeFSCertificateExpires
        expr: cfs_master_certificate_end_timestamp_seconds - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A certificate of the master {{ $labels.instance }} expires within 14 days"
      - alert: CubeFSWithoutLeader
        expr: min(cfs_master_master_no_leader) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No master knows a leader: nothing can be changed"
          description: "Start the masters that are down. Their logs name the silent ones."
      - alert: CubeFSVolumeFull
        expr: max by (volName) (cfs_master_vol_usage_ratio) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The volume {{ $labels.volName }} is full to {{ $value | humanizePercentage }}"
      - alert: CubeFSDataNodesFull
        expr: max(cfs_master_dataNodes_used_GB) / max(cfs_master_dataNodes_total_GB) > 0.85
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The data nodes are full to {{ $value | humanizePercentage }}: add some"
      - alert: CubeFSMasterFiles
        expr: process_open_fds{job="cfs-master"} / process_max_fds{job="cfs-master"} > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The master {{ $labels.instance }} has nearly as many open files as it may have"
