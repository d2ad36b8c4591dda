# Prometheus alerting rules for Praetor. They assume that a job named "praetor" scrapes
# every server, and that each target has a "datacenter" label.
groups:
  - name: praetor-servers
    rules:
      # The first operand also covers a datacenter whose servers are all down.
      - alert: NoLeader
        expr: >-
          (count by (datacenter) (up{job="praetor"}) or count by (datacenter) (consul_server_isLeader))
          unless on (datacenter) consul_server_isLeader == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.datacenter }} has no leader, so writes fail. Run 'praetor status'."
      - alert: AgentDown
        expr: up{job="praetor"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Cannot scrape {{ $labels.instance }} in {{ $labels.datacenter }}. Check the agent and the token."
      - alert: NoAgentsScraped
        expr: absent(up{job="praetor"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The job "praetor" has no targets, so outages go unnoticed.
      - alert: ServerUnhealthy
        expr: min by (datacenter) (consul_autopilot_healthy) < 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A server in {{ $labels.datacenter }} is unhealthy. Run 'praetor operator autopilot health'."
      - alert: NoServerMayFail
        expr: max by (datacenter) (consul_autopilot_failure_tolerance) < 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.datacenter }} loses its quorum if one more server fails."
      - alert: LeadersChange
        expr: max by (datacenter) (increase(consul_raft_leader_changes[1h])) > 3
        labels: {severity: warning}
        annotations:
          summary: "The leader of {{ $labels.datacenter }} changes often. Look for slow disks or packet loss."
      # Quantiles cover the whole life of the agent, so this rule uses the recent mean.
      - alert: SlowWrites
        expr: >-
          sum by (datacenter) (rate(consul_raft_commitTime_sum[5m]))
          / sum by (datacenter) (rate(consul_raft_commitTime_count[5m])) > 100
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Writes in {{ $labels.datacenter }} take over 100 ms on average. Check the servers' disks."

  - name: praetor-agents
    rules:
      - alert: SlowAgent
        expr: consul_gossip_health{pool="lan"} > 2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is overloaded or is losing packets."
      - alert: NoServerAnswers
        expr: increase(consul_client_rpc_failed[5m]) > 10
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach the servers."
      - alert: StaleDNS
        expr: consul_dns_cache_outages > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is serving its last known DNS results."
      - alert: CertificateExpiring
        expr: consul_agent_tls_cert_expiry < 7 * 86400 or consul_agent_tls_ca_expiry < 30 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} or of its CA expires soon."

  - name: praetor-services
    rules:
      - alert: ServiceDown
        expr: >-
          max by (datacenter, service) (consul_health_service_instances{status="critical"}) > 0
          unless on (datacenter, service) consul_health_service_instances{status=~"passing|warning"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.service }} has no healthy instance in {{ $labels.datacenter }}."
      - alert: ServiceDegraded
        expr: >-
          max by (datacenter, service) (consul_health_service_instances{status="critical"}) > 0
          and on (datacenter, service) consul_health_service_instances{status=~"passing|warning"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.service }} has critical instances in {{ $labels.datacenter }}."
      - alert: NodeCritical
        expr: >-
          max by (datacenter, node) (consul_health_node_checks{status="critical"}) > 0
          unless on (datacenter, node) consul_health_node_checks{status="maintenance"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} in {{ $labels.datacenter }} has failed or has a critical check."
