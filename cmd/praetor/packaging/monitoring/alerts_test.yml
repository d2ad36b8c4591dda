# Unit tests for alerts.yml; see check_alert_rules in .ci/steps. Each test compares the
# complete set of firing alerts, so it also fails if an unrelated rule fires.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: a leader in dc3 hides neither a lost quorum in dc1 nor the loss of all of dc2
    interval: 1m
    input_series:
      - {series: 'up{job="praetor",datacenter="dc1",instance="a"}', values: 1x20}
      - {series: 'up{job="praetor",datacenter="dc2",instance="b"}', values: 1x4 0x15}
      - {series: 'up{job="praetor",datacenter="dc3",instance="c"}', values: 1x20}
      - {series: 'consul_server_isLeader{datacenter="dc1",instance="a"}', values: 1x4 0x15}
      - {series: 'consul_server_isLeader{datacenter="dc2",instance="b"}', values: 1x4 stale}
      - {series: 'consul_server_isLeader{datacenter="dc3",instance="c"}', values: 1x20}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
      - expr: &firing count by (alertname, datacenter, service, node) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="NoLeader",datacenter="dc1"}', value: 1}
          - {labels: '{alertname="NoLeader",datacenter="dc2"}', value: 1}
          - {labels: '{alertname="AgentDown",datacenter="dc2"}', value: 1}
    alert_rule_test:
      - alertname: AgentDown
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: praetor, datacenter: dc2, instance: b}
            exp_annotations: {summary: Cannot scrape b in dc2. Check the agent and the token.}

  - name: a change of leader is not an outage
    interval: 1m
    input_series:
      - {series: 'up{job="praetor",datacenter="dc1",instance="a"}', values: 1x20}
      - {series: 'consul_server_isLeader{datacenter="dc1",instance="a"}', values: 1x4 0x15}
      - {series: 'consul_server_isLeader{datacenter="dc1",instance="b"}', values: 0x5 1x14}
      - {series: 'consul_raft_leader_changes{datacenter="dc1",instance="a"}', values: 1x5 2x14}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m, exp_samples: []}
      - {expr: *firing, eval_time: 15m, exp_samples: []}

  - name: nothing is scraped
    promql_expr_test:
      - {expr: *firing, eval_time: 6m, exp_samples: [{labels: '{alertname="NoAgentsScraped"}', value: 1}]}

  - name: dc1 has every other problem of servers and agents, and dc2 has none
    interval: 1m
    input_series:
      - {series: 'up{job="praetor",datacenter="dc1"}', values: 1x70}
      - {series: 'consul_server_isLeader{datacenter="dc1"}', values: 1x70}
      - {series: 'consul_autopilot_healthy{datacenter="dc1"}', values: 0x70}
      - {series: 'consul_autopilot_healthy{datacenter="dc2"}', values: 1x70}
      - {series: 'consul_autopilot_failure_tolerance{datacenter="dc1"}', values: 0x70}
      - {series: 'consul_autopilot_failure_tolerance{datacenter="dc2"}', values: 1x70}
      - {series: 'consul_raft_leader_changes{datacenter="dc1"}', values: 0+1x70}
      - {series: 'consul_raft_leader_changes{datacenter="dc2"}', values: 9x70}
      - {series: 'consul_raft_commitTime_sum{datacenter="dc1"}', values: 0+1500x70}
      - {series: 'consul_raft_commitTime_count{datacenter="dc1"}', values: 0+10x70}
      - {series: 'consul_raft_commitTime_sum{datacenter="dc2"}', values: 0+5000x70}
      - {series: 'consul_raft_commitTime_count{datacenter="dc2"}', values: 0+1000x70}
      - {series: 'consul_gossip_health{datacenter="dc1",pool="lan"}', values: 3x70}
      - {series: 'consul_gossip_health{datacenter="dc2",pool="wan"}', values: 3x70}
      - {series: 'consul_client_rpc_failed{datacenter="dc1"}', values: 0+5x70}
      - {series: 'consul_client_rpc_failed{datacenter="dc2"}', values: 0+1x70}
      - {series: 'consul_dns_cache_outages{datacenter="dc1"}', values: 1x70}
      - {series: 'consul_dns_cache_outages{datacenter="dc2"}', values: 0x70}
      - {series: 'consul_agent_tls_cert_expiry{datacenter="dc1"}', values: 86400x70}
      - {series: 'consul_agent_tls_cert_expiry{datacenter="dc2"}', values: 864000x70}
    promql_expr_test:
      - expr: *firing
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="ServerUnhealthy",datacenter="dc1"}', value: 1}
          - {labels: '{alertname="NoServerMayFail",datacenter="dc1"}', value: 1}
          - {labels: '{alertname="LeadersChange",datacenter="dc1"}', value: 1}
          - {labels: '{alertname="SlowWrites",datacenter="dc1"}', value: 1}
          - {labels: '{alertname="SlowAgent",datacenter="dc1"}', value: 1}
          - {labels: '{alertname="NoServerAnswers",datacenter="dc1"}', value: 1}
          - {labels: '{alertname="StaleDNS",datacenter="dc1"}', value: 1}
          - {labels: '{alertname="CertificateExpiring",datacenter="dc1"}', value: 1}

  - name: failures alert once per datacenter, and maintenance does not
    interval: 1m
    input_series:
      - {series: 'up{job="praetor",datacenter="dc1"}', values: 1x20}
      - {series: 'consul_server_isLeader{datacenter="dc1"}', values: 1x20}
      - {series: 'consul_health_service_instances{datacenter="dc1",instance="a",service="web",status="critical"}', values: 2x20}
      - {series: 'consul_health_service_instances{datacenter="dc1",instance="b",service="web",status="critical"}', values: 2x20}
      - {series: 'consul_health_service_instances{datacenter="dc1",instance="a",service="web",status="passing"}', values: 0x20}
      - {series: 'consul_health_service_instances{datacenter="dc2",service="web",status="critical"}', values: 1x20}
      - {series: 'consul_health_service_instances{datacenter="dc2",service="web",status="warning"}', values: 1x20}
      - {series: 'consul_health_service_instances{datacenter="dc1",service="db",status="critical"}', values: 0x20}
      - {series: 'consul_health_service_instances{datacenter="dc1",service="db",status="maintenance"}', values: 1x20}
      - {series: 'consul_health_node_checks{datacenter="dc1",node="n1",status="critical"}', values: 1x20}
      - {series: 'consul_health_node_checks{datacenter="dc1",node="n2",status="critical"}', values: 1x20}
      - {series: 'consul_health_node_checks{datacenter="dc1",node="n2",status="maintenance"}', values: 1x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="ServiceDown",datacenter="dc1",service="web"}', value: 1}
          - {labels: '{alertname="ServiceDegraded",datacenter="dc2",service="web"}', value: 1}
          - {labels: '{alertname="NodeCritical",datacenter="dc1",node="n1"}', value: 1}
