# Alert rules for Prometheus. They expect one job per deployment, whose name starts with "ordain".
groups:
  - name: ordain
    rules:
      - alert: OrdainProcessDown
        expr: up{job=~"ordain.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} cannot be scraped."}
      - alert: OrdainDependencyUnavailable
        expr: ordain_condition_healthy == 0
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} lacks {{ $labels.condition }}. Its /healthcheck has the reason."}
      - alert: OrdainServiceMissing
        expr: max by (job, service) (ordain_service_instances) == 0
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "No {{ $labels.service }} is UP. See `ordain service list`."}
      # These two rules give each problem the level that `ordain status` shows.
      - alert: OrdainMisconfigured
        expr: >-
          max by (job, check)
          (ordain_findings{check=~"waiting|DNS|database|broker|service|open API|host|name server|TSIG key|lost keys|signatures"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "There is a finding: {{ $labels.check }}. `ordain status` shows it."}
      - alert: OrdainMisconfigured
        expr: >-
          max by (job, check)
          (ordain_findings{check!~"waiting|DNS|database|broker|service|open API|host|name server|TSIG key|lost keys|signatures"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "There is a finding: {{ $labels.check }}. `ordain status` shows it."}
      - alert: OrdainApiErrors
        expr: >-
          sum by (job) (rate(ordain_http_requests_total{status=~"5.."}[5m]))
          / sum by (job) (rate(ordain_http_requests_total[5m])) > 0.05
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "More than 5 % of API requests fail with a server error."}
      - alert: OrdainApiSlow
        expr: histogram_quantile(0.99, sum by (job, le) (rate(ordain_http_request_duration_seconds_bucket{method="GET"}[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "More than 1 % of GET requests take over a second."}
      - alert: OrdainOverloaded
        expr: sum by (job, service) (rate(ordain_messages_overloaded_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.service }} refuses messages because of overload."}
      - alert: OrdainPanic
        expr: increase(ordain_panics_total[15m]) > 0
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.service }} on {{ $labels.instance }} panicked. The log has the details."}
      - alert: OrdainZonesInError
        expr: max by (job) (ordain_zones{status="ERROR"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "Zones stay in ERROR. Their status_reason names the cause."}
      - alert: OrdainPropagationStalled
        expr: max by (job) (ordain_propagation_overdue_seconds) > 300
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "Changes wait over five minutes for a worker."}
      - alert: OrdainNameServerLagging
        expr: >-
          sum by (job, nameserver) (rate(ordain_nameserver_missed_propagations_total[5m])) > 0
          unless sum by (job, nameserver) (rate(ordain_nameserver_lag_seconds_count[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.nameserver }} shows no change before its propagation ends."}
      - alert: OrdainTransfersFailing
        expr: sum by (job, instance) (rate(ordain_dns_transfers_total{outcome="failed"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Zone transfers from {{ $labels.instance }} fail."}
      - alert: OrdainShardsUnowned
        expr: sum by (job) (ordain_producer_shards) < 4096
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "Some shards have no producer, so lost changes to their zones are not recovered."}
      - alert: OrdainRaftNoLeader
        expr: max by (job) (ordain_raft_is_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The coordinator cluster has no leader. See `ordain cluster status`."}
      - alert: OrdainRaftDegraded
        expr: ordain_raft_degraded == 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has a disk error or an unfinished change of voters."}
      - alert: OrdainSignaturesExpiring
        expr: min by (job) (ordain_dnssec_earliest_expiry_timestamp_seconds) - time() < 5 * 86400
        for: 15m
        labels: {severity: critical}
        annotations: {summary: "DNSSEC signatures are not being renewed. Zones fail validation once they expire."}
      # Unlike the rule above, the next two also work while the database is down.
      - alert: OrdainLocalSignaturesExpiring
        expr: ordain_signature_expiry_timestamp_seconds - time() < 5 * 86400
        for: 15m
        labels: {severity: critical}
        annotations: {summary: "The local copy on {{ $labels.instance }} has a DNSSEC signature with under five days left."}
      - alert: OrdainLocalCopyStale
        expr: ordain_local_copy_age_seconds > 600
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "The local copy on {{ $labels.instance }} is over ten minutes old. Check its database and disk."}
      - alert: OrdainSignaturesNotYetValid
        expr: max by (job) (ordain_dnssec_latest_signing_timestamp_seconds) - time() > 1800
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "DNSSEC signatures are dated in the future. The clock of a central is probably ahead."}
      - alert: OrdainNameServerFailsValidation
        expr: sum by (job, nameserver) (increase(ordain_audit_checks_total{outcome="bad_signatures"}[2h])) > 0
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.nameserver }} serves signed zones without valid signatures."}
      - alert: OrdainAliasesNotFollowed
        expr: >-
          max by (job) (ordain_alias_overdue_seconds) > 300
          or (sum by (job) (rate(ordain_alias_lookups_total{outcome="failed"}[10m]))
          / sum by (job) (rate(ordain_alias_lookups_total[10m])) == 1)
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Lookups of aliases are overdue or all fail, so their addresses may be out of date."}
      - alert: OrdainNotificationsBacklog
        expr: max by (job) (ordain_notifications_queued) > 1000
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "Notifications pile up in the database. Check the broker and its listeners."}
      - alert: OrdainSinkRejectsEvents
        expr: sum by (job) (increase(ordain_sink_events_total{outcome="rejected"}[15m])) > 0
        labels: {severity: warning}
        annotations: {summary: "The sink has dead-lettered notifications."}
      - alert: OrdainDatabaseGaugesStale
        expr: time() - max by (job) (ordain_database_gauges_timestamp_seconds) > 900
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "Zone counts are out of date, so the alerts on them cannot fire."}
      - alert: OrdainNameServerDiffered
        expr: sum by (job, nameserver) (increase(ordain_audit_checks_total{outcome=~"missing|stale|ahead"}[1h])) > 0
        labels: {severity: warning}
        annotations: {summary: "The audit found zones missing or with another serial on {{ $labels.nameserver }}."}
      - alert: OrdainNameServerNotAudited
        expr: >-
          sum by (job, nameserver) (increase(ordain_audit_checks_total{outcome="no_answer"}[1h])) > 0
          unless sum by (job, nameserver) (increase(ordain_audit_checks_total{outcome="equal"}[1h])) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.nameserver }} does not answer the audit, so ACTIVE says nothing about it."}
