# Prometheus alerting rules. The rules expect the replicas in a job named `weir`, as in prometheus.yml. If one Prometheus
# monitors several clusters, add a `cluster` label to every target.
# The rules about replicas and agents suppress alerts that are only symptoms of another alert. Every failing service has an alert.
#
# Severity "critical" means that requests are failing or will fail soon. Investigate a "warning" within a day.
# Paths that start with docs/ refer to the manual in Weir's repository.
groups:
  # Per-service metrics as callers see them, for long-term storage and your own alerts and dashboards. A request counts once,
  # regardless of retries.
  - name: weir-recorded
    rules:
      - record: service:weir_requests:rate5m
        expr: sum by (cluster, service) (rate(weir_requests_total[5m]))
      - record: service:weir_request_failures:ratio_rate5m
        expr: |
          sum by (cluster, service) (rate(weir_requests_total{outcome=~"server_error|no_response"}[5m]))
          / service:weir_requests:rate5m
      - record: service:weir_request_refusals:ratio_rate5m
        expr: sum by (cluster, service) (rate(weir_requests_total{outcome="refused"}[5m])) / service:weir_requests:rate5m
      - record: service:weir_request_abandons:ratio_rate5m
        expr: sum by (cluster, service) (rate(weir_requests_total{outcome="abandoned"}[5m])) / service:weir_requests:rate5m
      # Latency of all attempts, including failed attempts.
      - record: service:weir_request_duration_seconds:p99_rate5m
        expr: |
          histogram_quantile(0.99, sum by (cluster, service, le) (rate(weir_service_request_duration_seconds_bucket[5m])))
      - record: service:weir_request_success_duration_seconds:p99_rate5m
        expr: |
          histogram_quantile(0.99, sum by (cluster, service, le) (rate(weir_request_success_duration_seconds_bucket[5m])))

  # These alerts fire with the replicas' own alarms, because no fixed range suits both busy and rarely called services. Set
  # their thresholds and delays in the alarms file: docs/tasks/alarms.md.
  # keep_firing_for bridges the scrapes that fail while a standalone server restarts.
  - name: weir-services
    rules:
      - alert: WeirServiceFailing
        expr: max by (cluster, service) (weir_service_alarm_ratio{rule="service-errors"})
        keep_firing_for: 1m
        labels: { severity: critical }
        annotations:
          cause: >-
            {{ with printf "weir_service_alarm_ratio{rule='service-errors',cluster=%q,service=%q}" $labels.cluster $labels.service | query -}}
            {{ with first . | label "operation" }}{{ . }} {{ end }}{{ first . | label "cause" }}{{ end }}
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.service }} fail"
          description: >-
            Callers got a server error or no response, after all retries. `weir stat SERVICE` shows which operations fail. If
            `weir top` shows that only some instances fail, drain those instances. If all instances fail, check the last
            deployment and the service's dependencies.

      - alert: WeirRequestsRefused
        expr: |
          max by (cluster, service, by) (
            label_replace(weir_service_alarm_ratio{rule="service-refused"}, "by", "$1", "cause", "refused by (.*)")
          )
        keep_firing_for: 1m
        labels: { severity: critical }
        annotations:
          cause: >-
            {{ with printf "weir_service_alarm_ratio{rule='service-refused',cluster=%q,service=%q}" $labels.cluster $labels.service | query -}}
            {{ with first . | label "operation" }}{{ . }} {{ end }}{{ first . | label "cause" }}{{ end }}
          summary: "The mesh rejects {{ $value | humanizePercentage }} of the requests to {{ $labels.service }} ({{ $labels.by }})"
          description: >-
            The `by` label gives the most frequent cause. For "access", run `weir access callers SERVICE` to list the rejected callers. For
            "limit", raise the rate in the service's Limits resource or slow the callers down. For "overload", start more
            instances. For "rule", check the named Route rule, which responds instead of the service.

      - alert: WeirRequestsAbandoned
        expr: max by (cluster, service) (weir_service_alarm_ratio{rule="service-abandoned"})
        keep_firing_for: 1m
        labels: { severity: warning }
        annotations:
          cause: >-
            {{ with printf "weir_service_alarm_ratio{rule='service-abandoned',cluster=%q,service=%q}" $labels.cluster $labels.service | query -}}
            {{ with first . | label "operation" }}{{ . }} {{ end }}{{ first . | label "cause" }}{{ end }}
          summary: "Callers cancel {{ $value | humanizePercentage }} of their requests to {{ $labels.service }}"
          description: >-
            Callers disconnected before the response was complete, usually because the service hangs. `weir stat SERVICE` shows
            the affected operations, and `weir top` shows the affected instances.

      - alert: WeirConnectionsDropped
        expr: max by (cluster, service) (weir_service_alarm_ratio{rule="service-drops-connections"})
        keep_firing_for: 1m
        labels: { severity: warning }
        annotations:
          cause: >-
            {{ with printf "weir_service_alarm_ratio{rule='service-drops-connections',cluster=%q,service=%q}" $labels.cluster $labels.service | query -}}
            {{ with first . | label "operation" }}{{ . }} {{ end }}{{ first . | label "cause" }}{{ end }}
          summary: "{{ $labels.service }} drops {{ $value | humanizePercentage }} of its TCP connections or WebSockets"
          description: >-
            Instances accept connections, and then reset them or close them without sending any data. `weir stat SERVICE` shows
            the affected instances.

      - alert: WeirServiceUnknown
        expr: max by (cluster, name) (label_replace(weir_service_alarm_ratio{rule="service-unknown"}, "name", "$1", "service", "(.*)"))
        keep_firing_for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Clients call {{ $labels.name }}, which is not a registered service"
          description: >-
            Every call to the name fails. `weir check` names a caller. Correct the name or its namespace at the caller, or start
            the service.

      - alert: WeirServiceSlow
        expr: max by (cluster, service) (weir_service_alarm_ratio{rule="service-slow"})
        keep_firing_for: 1m
        labels: { severity: warning }
        annotations:
          cause: >-
            {{ with printf "weir_service_alarm_ratio{rule='service-slow',cluster=%q,service=%q}" $labels.cluster $labels.service | query -}}
            {{ with first . | label "operation" }}{{ . }} {{ end }}{{ first . | label "cause" }}{{ end }}
          summary: "{{ $value | humanizePercentage }} of the successful requests to {{ $labels.service }} are too slow"
          description: >-
            `weir top` shows whether only some instances are slow. If all instances are slow, start more instances or check the
            service's dependencies.

      - alert: WeirServiceEmpty
        expr: max by (cluster, service) (weir_service_alarm_ratio{rule="service-without-endpoints"})
        keep_firing_for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.service }} has no healthy instance"
          description: >-
            Every request to the service fails. `weir endpoints SERVICE` shows the registered instances and why they are
            unhealthy. Start instances, or fix their health check.

      - alert: WeirRouteFailing
        expr: max by (cluster, service) (weir_service_alarm_ratio{rule="service-route-fails"})
        keep_firing_for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The Route of {{ $labels.service }} sends requests to a destination that does not exist"
          description: "`weir check` names the rule. Correct the Route, or start instances that match it."

      - alert: WeirServicePortClosed
        expr: max by (cluster, service) (weir_service_alarm_ratio{rule="service-port-closed"})
        keep_firing_for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A local port for {{ $labels.service }} refuses connections although the service has healthy instances"
          description: "`weir check` names the agent, the port and the cause."

  # These alerts name the cause of an incident. The alerts about the affected services fire too.
  - name: weir-causes
    rules:
      - alert: WeirInstanceFailing
        expr: max by (cluster, service) (weir_service_alarm_ratio{rule="instance-failing"})
        keep_firing_for: 1m
        labels: { severity: warning }
        annotations:
          summary: "An instance of {{ $labels.service }} counts as healthy, but makes its callers fail"
          description: "`weir check` names the instance and the affected services. Drain the instance, then restart or replace it."

      - alert: WeirDependencyFailing
        expr: max by (cluster, service) (weir_service_alarm_ratio{rule="dependency-failing"})
        keep_firing_for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.service }} stays within its own thresholds, but makes its callers fail"
          description: "`weir check` names the affected services, and `weir stat SERVICE` shows which operations fail or are slow."

      - alert: WeirMachineFailing
        expr: max by (cluster) (weir_alarms{rule="machine-failing"}) > 0
        keep_firing_for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The instances of several services fail on {{ $value }} machines"
          description: "`weir check` names the machines. Check their power, load and network."

      - alert: WeirNetworkPathFailing
        expr: max by (cluster) (weir_alarms{rule="network-path-failing"}) > 0
        keep_firing_for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Calls between {{ $value }} pairs of machines are delayed or lost"
          description: "`weir check` names the machines. Check the links and firewalls between them."

  - name: weir-rollouts
    rules:
      - alert: WeirRolloutRolledBack
        expr: max by (cluster) (weir_alarms{rule="rollout-rolled-back"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} rollouts were rolled back"
          description: >-
            The old version receives all requests again. `weir rollout status` shows the service and the test that failed.

      - alert: WeirRolloutStalled
        expr: max by (cluster) (weir_alarms{rule="rollout-stalled"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} rollouts could not evaluate the new version before the step timed out"
          description: >-
            `weir rollout status` shows what each rollout is waiting for. Send more requests to the service, or promote or abort
            the rollout.

  - name: weir-identities
    rules:
      - alert: WeirCaExpires
        expr: max by (cluster) (weir_alarms{rule="ca-expires-soon"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "The root CA certificate{{ with $labels.cluster }} of {{ . }}{{ end }} expires soon"
          description: >-
            All mesh certificates become invalid when the root expires. `weir ca status` shows the expiry date. Replace the root
            with `weir ca rotate`.

      - alert: WeirCertificateNotRenewed
        expr: max by (cluster) (weir_alarms{rule="certificate-not-renewed"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} agents or replicas cannot renew or save their certificate"
          description: >-
            A process with an expired certificate can neither make nor receive calls. `weir check` lists the affected processes
            and the cause.

      - alert: WeirAgentCertificateExpires
        # A disconnected agent cannot report a failed renewal. Six hours is a quarter of the default certificate lifetime.
        expr: |
          min by (cluster, instance, agent) (weir_agent_certificate_expiry_timestamp_seconds{id!~"(file|acme):.*"}) - time() < 6 * 3600
          and on (cluster, instance) weir_agent_control_plane_connected == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The agent at {{ $labels.instance }} cannot reach any replica, and its certificate expires in {{ $value | humanizeDuration }}"
          description: >-
            After the certificate expires, the agent can neither make nor receive calls. Run `weir check` on the agent's machine
            to see why it cannot connect.

      - alert: WeirGatewayCertificateExpires
        expr: max by (cluster) (weir_alarms{rule="gateway-certificate-expires"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} gateway certificates expire soon"
          description: "`weir check` lists the certificates and explains why they have not been renewed."

      - alert: WeirGatewayCertificateUnusable
        expr: max by (cluster) (weir_alarms{rule="gateway-certificate-unusable"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} gateway certificates have expired or are missing"
          description: "The affected sites are unreachable over HTTPS. `weir check` lists the certificates and the cause."

      - alert: WeirTokenExpires
        expr: max by (cluster) (weir_alarms{rule="token-expires-soon"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} bearer tokens expire soon, or have expired"
          description: >-
            `weir token list` shows the expiry dates. Give the affected clients new tokens, then delete the old tokens.

      - alert: WeirCallsRefused
        expr: sum by (cluster) (rate(weir_rights_refused_total[5m])) > 0.1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The control plane keeps rejecting calls that lack a permission or exceed a quota"
          description: "Search the replicas' logs for lines with the field `audit`, which name the identity and the rule."

  - name: weir-replicas
    rules:
      - alert: WeirControlPlaneDown
        expr: sum by (cluster) (up{job="weir"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No replica{{ with $labels.cluster }} of {{ . }}{{ end }} responds"
          description: >-
            Agents keep using their known endpoints but receive no updates, so do not deploy. Start the replicas, and check
            their logs to see why they stopped.

      - alert: WeirReplicaDown
        expr: up{job="weir"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The replica {{ $labels.instance }} does not respond"
          description: >-
            The replica's agents have moved to other replicas. Restart the replica. See
            docs/tasks/recovery.md#a-replica-is-down-or-lost-its-disk.

      - alert: WeirReplicaSilent
        expr: |
          sum by (cluster, instance) (weir_cluster_members{state=~"suspect|dead"}) > 0
          unless on (cluster, instance) weir_bus_connected == 0
          unless on (cluster) up{job="weir"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} receives no heartbeats from {{ $value }} other replicas"
          description: >-
            `weir members` lists the missing replicas. Start them, or check their NATS connections if they are running. A
            replica that was retired without SIGTERM is forgotten after a day.

      - alert: WeirReplicaBehind
        expr: weir_cluster_synced == 0 unless on (cluster, instance) weir_cluster_isolated == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot fetch missing registrations from a running replica"
          description: "Check the LAG and DIGEST columns of `weir members`, and look for slow consumers in the NATS logs."

      - alert: WeirReplicaIsolated
        expr: weir_cluster_isolated == 1 unless on (cluster, instance) weir_bus_connected == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is partitioned from the other replicas"
          description: "Check the network between the replicas and NATS. See docs/tasks/recovery.md#the-network-is-partitioned."

      - alert: WeirReplicasDisagree
        expr: weir_cluster_peer_agrees == 0 unless on (cluster, instance) weir_bus_connected == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is missing changes from {{ $labels.peer }}"
          description: >-
            Replicas normally fix differences within a minute. If the alert persists while NATS is healthy, see
            docs/tasks/recovery.md#replicas-disagree.

      - alert: WeirNotSettled
        expr: weir_settled == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot catch up with the other replicas"
          description: >-
            The replica's instance list may be incomplete, so its agents keep stale endpoints and drains cannot complete. Check
            the LAG and DIGEST columns of `weir members`.

      - alert: WeirReplicaDegraded
        expr: weir_degraded > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The replica {{ $labels.instance }} is degraded"
          description: "The replica's `/readyz?verbose` page shows which component has failed. A common cause is a full disk."

      - alert: WeirReplicaOverloaded
        expr: nodejs_eventloop_lag_seconds{job="weir"} > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The event loop of {{ $labels.instance }} lags by up to {{ $value | humanizeDuration }}"
          description: "Connect fewer agents to the replica, or give the replica a faster CPU."

      - alert: WeirCertificateExpires
        # A short-lived certificate counts only in the last sixth of its lifetime, when its renewal is overdue.
        expr: |
          weir_cert_expiry_timestamp_seconds - time() < 7 * 86400
          unless weir_cert_expiry_timestamp_seconds - time() > (weir_cert_expiry_timestamp_seconds - weir_cert_start_timestamp_seconds) / 6
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: >-
            Renew the certificate. Weir loads the new files without a restart, and logs the problem if they are invalid.

      - alert: WeirInternalErrors
        expr: sum by (cluster, instance, method) (rate(weir_grpc_server_handled_total{code="INTERNAL"}[5m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Calls to {{ $labels.method }} fail with internal errors at {{ $labels.instance }}"
          description: "The replica's log shows the cause. Please report the error as a bug."

  - name: weir-nats
    rules:
      - alert: WeirNatsDisconnected
        expr: weir_bus_connected == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no connection to NATS"
          description: >-
            Requests and registrations continue, but the replicas do not receive each other's changes. `weir members` shows the
            cause. See docs/tasks/recovery.md#nats-is-down-or-has-no-quorum.

      - alert: WeirNatsPermissionMissing
        expr: weir_bus_denied_subjects > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "NATS denies {{ $labels.instance }} access to {{ $value }} subjects"
          description: "`weir check` shows the lines to add to the NATS permissions."

      - alert: WeirNatsForeignMessages
        expr: rate(weir_bus_unreadable_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} receives unreadable messages on the cluster's NATS subjects"
          description: >-
            The sender is another program or an incompatible Weir version. Check the versions in `weir members`. If the versions
            are compatible, allow only the replicas to publish on the cluster's subjects.

      - alert: WeirNatsLosesMessages
        expr: sum by (cluster, instance) (rate(weir_bus_gap_total[5m])) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} keeps missing NATS messages and has to fetch them again"
          description: "Check the load and the network of the NATS servers with `nats server report connections`."

      - alert: WeirPoliciesReadOnly
        expr: weir_policies_writable == 0 unless on (cluster, instance) weir_bus_connected == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Resources cannot be changed at {{ $labels.instance }}"
          description: "NATS has no quorum, or JetStream has lost resources. `weir check` shows the cause."

      - alert: WeirNoLeader
        expr: |
          sum by (cluster) (weir_cluster_leader) != 1
          unless on (cluster) (weir_policies_writable == 0 or weir_bus_connected == 0)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The cluster{{ with $labels.cluster }} {{ . }}{{ end }} has {{ $value }} leaders instead of one"
          description: >-
            Without a leader, rollouts neither advance nor roll back. Check a replica's log for a lost NATS quorum or a missing
            NATS permission.

  - name: weir-instances
    rules:
      - alert: WeirExpiryFrozen
        expr: weir_self_preservation_active > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Lease expiry is suspended because many instances of {{ $labels.scope }} stopped sending heartbeats"
          description: >-
            Check whether the agents of these instances can reach a replica. See
            docs/tasks/recovery.md#many-instances-went-silent.

      - alert: WeirInstancesWithoutOwner
        expr: weir_orphans > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} instances of a failed replica still receive requests, but their clients have not reconnected"
          description: >-
            The instances may have failed too. `weir check` lists them. Remove a dead instance with `weir evict SERVICE
            INSTANCE`.

      - alert: WeirInstancesExpire
        expr: rate(weir_leases_expired_total[5m]) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Instances keep disappearing without deregistering ({{ $labels.reason }})"
          description: >-
            The reason "silent" means that the lease was not renewed. "refused" means that nothing listens at the instance's
            address. "replaced" means that another process registered the address. Check whether the instances crash, or are
            killed before they can deregister.

      - alert: WeirLimitReached
        expr: rate(weir_admission_rejected_total{reason="LIMIT_REACHED"}[5m]) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} rejects registrations because it has reached a limit"
          description: >-
            `weir services` shows which service has grown. The limits are listed in docs/reference/configuration.md#limits.

      - alert: WeirClockWrong
        expr: abs(weir_clock_offset_seconds) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clocks of {{ $labels.instance }} and {{ $labels.peer }} differ by {{ $value | humanizeDuration }}"
          description: "Run NTP on both machines."

      - alert: WeirRecordsQuarantined
        expr: increase(weir_quarantined_records_total[5m]) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Registrations from {{ $labels.peer }} have timestamps more than 5 s in the future"
          description: "Run NTP on the named replica's machine, then restart the replica."

  - name: weir-agents
    rules:
      - alert: WeirAgentsBehind
        # Needs no `for`: the alarm already waits a minute, and checks whether the agent has moved to another replica.
        expr: max by (cluster) (weir_alarms{rule="agent-stale"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} agents are not receiving updates"
          description: >-
            The agents have stopped, are hanging, or reject updates. A replica's `/alarms` page lists the agents and the cause.
            Check the agents' logs.

      - alert: WeirRequestsUnrouted
        expr: sum by (cluster, instance) (rate(weir_agent_unrouted_total[5m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The agent at {{ $labels.instance }} finds no service for {{ $value | humanize }} requests per second"
          description: >-
            The requests match no route, or the control plane does not tell the agent about their service. Set `accessLog: errors`
            to see the requested hosts, and run `weir check` on the agent's machine.

      - alert: WeirUpstreamClosed
        # The kernel refuses these connections, so request counters understate them.
        expr: |
          count by (cluster, service) (weir_agent_upstream_closed == 1)
          unless on (cluster, service) ALERTS{alertname=~"WeirServiceEmpty|WeirServicePortClosed"}
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} agents refuse TCP connections to {{ $labels.service }}"
          description: >-
            The service is not registered, or the instance that an upstream selects is missing or unhealthy. The log of each agent
            names the port and the cause.

      - alert: WeirRequestsInvalid
        # The threshold is higher, because a public port always receives some invalid requests.
        expr: sum by (cluster, instance) (rate(weir_agent_rejected_total[5m])) > 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The agent at {{ $labels.instance }} rejects {{ $value | humanize }} invalid requests per second"
          description: "The requests are malformed, are too large or lack a token. Set `accessLog: errors` to see their clients."

      - alert: WeirChangesArriveLate
        expr: histogram_quantile(0.99, sum by (cluster, instance, le) (rate(weir_watch_ack_seconds_bucket[5m]))) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Changes take {{ $value | humanizeDuration }} to reach the agents of {{ $labels.instance }}"
          description: "Check the CPU usage of the replica and of its agents."

      - alert: WeirAgentsDisconnected
        expr: rate(weir_watch_slow_closed_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} keeps disconnecting agents that send no acknowledgement for 30 s"
          description: "`weir agents` lists the affected agents. Check their logs, and check the network for packet loss."
