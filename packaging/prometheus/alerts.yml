# Alerts for Prometheus. They expect the replicas in a job that is named `weir`, as in prometheus.yml. If one Prometheus
# watches several clusters, give the targets of each a label `cluster`.
# An outage that explains others keeps their alerts quiet: one fault, one message.
#
# critical: requests fail, or soon will. warning: look at it within a day.
# "operating.md" in a description is docs/tasks/operating.md, which has a section for each of these situations.
groups:
  # What callers see of each service, for alerts, long histories and dashboards of your own. A request counts once,
  # whatever its retries. What follows `or` counts attempts, and applies until the replicas are upgraded to 0.2.
  - name: weir-recorded
    rules:
      - record: service:weir_requests:rate5m
        expr: |
          sum by (cluster, service) (rate(weir_requests_total[5m]))
          or sum by (cluster, service) (rate(weir_service_requests_total[5m]))
      - record: service:weir_request_failures:ratio_rate5m
        expr: |
          (
            sum by (cluster, service) (rate(weir_requests_total{outcome=~"server_error|no_response"}[5m]))
            or sum by (cluster, service) (rate(weir_service_requests_total{code_class="failure"}[5m]))
          ) / service:weir_requests:rate5m
      - record: service:weir_request_refusals:ratio_rate5m
        expr: sum by (cluster, service) (rate(weir_requests_total{outcome="refused"}[5m])) / service:weir_requests:rate5m
      - record: service:weir_request_abandons:ratio_rate5m
        expr: sum by (cluster, service) (rate(weir_requests_total{outcome="abandoned"}[5m])) / service:weir_requests:rate5m
      # Of attempts, also those that failed.
      - record: service:weir_request_duration_seconds:p99_rate5m
        expr: |
          histogram_quantile(0.99, sum by (cluster, service, le) (rate(weir_service_request_duration_seconds_bucket[5m])))
      - record: service:weir_request_success_duration_seconds:p99_rate5m
        expr: |
          histogram_quantile(0.99, sum by (cluster, service, le) (rate(weir_request_success_duration_seconds_bucket[5m])))

  - name: weir-services
    rules:
      - alert: WeirServiceFailing
        expr: |
          service:weir_request_failures:ratio_rate5m > 0.05
          and service:weir_requests:rate5m > 0.1
          unless on (cluster, service) ALERTS{alertname="WeirServiceEmpty"}
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.service }} fail"
          description: >-
            Their callers got a server error or no response, after all retries. `weir stat SERVICE` shows which operations
            fail, and `weir top` whether single instances do: drain them. If all do, look at the last deployment, and at what
            the service itself calls.

      - alert: WeirRequestsRefused
        # One alert for each rule that takes part.
        expr: |
          sum by (cluster, service, by) (rate(weir_requests_refused_total[5m]))
            / on (cluster, service) group_left () service:weir_requests:rate5m > 0
          and on (cluster, service) service:weir_request_refusals:ratio_rate5m > 0.1
          and on (cluster, service) service:weir_requests:rate5m > 0.1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The mesh refuses {{ $value | humanizePercentage }} of the requests to {{ $labels.service }} ({{ $labels.by }})"
          description: >-
            access: `weir access callers SERVICE` names the callers that no rule allows. limit: raise that rate in the
            service's Limits, or slow its callers down. overload: start more instances. rule: that rule of its Route answers
            in place of the service.

      - alert: WeirRequestsAbandoned
        expr: service:weir_request_abandons:ratio_rate5m > 0.1 and service:weir_requests:rate5m > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Callers give up {{ $value | humanizePercentage }} of their requests to {{ $labels.service }}"
          description: >-
            They left before the response ended, usually because it hangs. `weir stat SERVICE` shows which operations, and
            `weir top` which instances.

      - alert: WeirServiceSlow
        # One second is a guess: set what your users accept.
        expr: |
          (service:weir_request_success_duration_seconds:p99_rate5m or service:weir_request_duration_seconds:p99_rate5m) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "1 % of the successful requests to {{ $labels.service }} take longer than {{ $value | humanizeDuration }}"
          description: >-
            `weir top` shows whether single instances are slow. If all are, start more of them, or look at what the service
            itself calls.

      - alert: WeirServiceEmpty
        expr: |
          max by (cluster, service) (sum by (cluster, service, instance) (weir_service_instances{state=~"healthy|suspect"})) == 0
          and service:weir_requests:rate5m > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.service }} has no healthy instance, but clients"
          description: >-
            Every request to it fails. `weir endpoints SERVICE` shows what is registered and why it is unhealthy. Start
            instances, or repair their health check.

  - name: weir-rollouts
    rules:
      - alert: WeirRolloutRolledBack
        expr: max by (cluster) (weir_alarms{rule="rollout-rolled-back"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} rollouts were rolled back"
          description: "The old version has all requests again. `weir rollout status` names the service, and the test that failed."

      - alert: WeirRolloutStalled
        expr: max by (cluster) (weir_alarms{rule="rollout-stalled"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} rollouts have no verdict after the timeout of their step"
          description: "`weir rollout status` says what each waits for. Send it more requests, or promote or abort it."

  - name: weir-identities
    rules:
      - alert: WeirCaExpires
        expr: max by (cluster) (weir_alarms{rule="ca-expires-soon"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "The root of the CA{{ with $labels.cluster }} of {{ . }}{{ end }} expires soon"
          description: "Every certificate ends with it. `weir ca status` shows when; replace it with `weir ca rotate`."

      - alert: WeirCertificateNotRenewed
        expr: max by (cluster) (weir_alarms{rule="certificate-not-renewed"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} agents or replicas cannot renew or save their certificate"
          description: "When it ends, they can neither call nor be called. `weir check` names them, and says why."

      - alert: WeirAgentCertificateExpires
        # An agent that reaches no replica cannot report that. Six hours are a quarter of a certificate's default life.
        expr: |
          min by (cluster, instance, agent) (weir_agent_certificate_expiry_timestamp_seconds{id!~"(file|acme):.*"}) - time() < 6 * 3600
          and on (cluster, instance) weir_agent_control_plane_connected == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The agent at {{ $labels.instance }} reaches no replica, and its certificate ends in {{ $value | humanizeDuration }}"
          description: "From then on it can neither call nor be called. `weir check` on its machine says why it has no connection."

      - alert: WeirGatewayCertificateExpires
        expr: max by (cluster) (weir_alarms{rule="gateway-certificate-expires"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} certificates of gateways expire soon"
          description: "`weir check` names them, and says why they are not renewed."

      - alert: WeirGatewayCertificateUnusable
        expr: max by (cluster) (weir_alarms{rule="gateway-certificate-unusable"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} certificates of gateways have expired or are missing"
          description: "Their sites cannot be reached by HTTPS. `weir check` names them, and says why."

      - alert: WeirTokenExpires
        expr: max by (cluster) (weir_alarms{rule="token-expires-soon"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} bearer tokens expire soon, or have expired"
          description: "`weir token list` shows which. Give their clients new ones, and delete the former."

      - alert: WeirCallsRefused
        expr: sum by (cluster) (rate(weir_rights_refused_total[5m])) > 0.1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The control plane keeps refusing calls for lack of a right, or over a quota"
          description: The lines of the replicas' logs with the field `audit` name the identity and the rule.

  - name: weir-replicas
    rules:
      - alert: WeirControlPlaneDown
        expr: sum by (cluster) (up{job="weir"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No replica{{ with $labels.cluster }} of {{ . }}{{ end }} answers"
          description: >-
            Agents keep sending requests to the instances that they know, but learn of no change: do not deploy. Start the
            replicas; their logs say why they ended.

      - alert: WeirReplicaDown
        expr: up{job="weir"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The replica {{ $labels.instance }} does not answer"
          description: >-
            Its agents have moved to the others. Start it again, with an empty --state-dir if the disk is lost.

      - alert: WeirReplicaSilent
        expr: |
          sum by (cluster, instance) (weir_cluster_members{state=~"suspect|dead"}) > 0
          unless on (cluster, instance) weir_bus_connected == 0
          unless on (cluster) up{job="weir"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not hear {{ $value }} of the other replicas"
          description: >-
            `weir members` names them. Start them; if they run, check their connection to NATS. One that was removed on
            purpose without SIGTERM is forgotten after a day.

      - alert: WeirReplicaBehind
        expr: weir_cluster_synced == 0 unless on (cluster, instance) weir_bus_connected == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} lacks records of a live replica and cannot fetch them"
          description: >-
            See LAG and DIGEST in `weir members`, and look for slow consumers in the logs of NATS.

      - alert: WeirReplicaIsolated
        expr: weir_cluster_isolated == 1 unless on (cluster, instance) weir_bus_connected == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} hears too few of the other replicas to declare any of them dead"
          description: Check its network, and theirs.

      - alert: WeirReplicasDisagree
        expr: weir_cluster_peer_agrees == 0 unless on (cluster, instance) weir_bus_connected == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} misses changes of {{ $labels.peer }}"
          description: >-
            Differences are repaired within a minute. If this lasts although NATS works, see "Replicas disagree" in
            operating.md.

      - alert: WeirNotSettled
        expr: weir_settled == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot catch up"
          description: >-
            Its agents remove no endpoints that it does not list, and no drain is SAFE. See LAG and DIGEST in `weir members`.

      - alert: WeirReplicaDegraded
        expr: weir_degraded > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A part of {{ $labels.instance }} does not work"
          description: "`/readyz?verbose` of the replica says which one; often the disk is full."

      - alert: WeirReplicaOverloaded
        expr: nodejs_eventloop_lag_seconds{job="weir"} > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} answers up to {{ $value | humanizeDuration }} late"
          description: Connect fewer agents to it, or use a faster core.

      - alert: WeirCertificateExpires
        expr: weir_cert_expiry_timestamp_seconds - time() < 7 * 86400
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}"
          description: Renew it. New files are loaded without a restart, and the log reports invalid ones.

      - alert: WeirInternalErrors
        expr: sum by (cluster, instance, method) (rate(weir_grpc_server_handled_total{code="INTERNAL"}[5m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Calls of {{ $labels.method }} fail at {{ $labels.instance }}"
          description: The log of the replica has the cause. Please report it.

  - name: weir-nats
    rules:
      - alert: WeirNatsDisconnected
        expr: weir_bus_connected == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no connection to NATS"
          description: >-
            Requests and registrations continue, but the replicas miss each other's changes. `weir members` shows the reason;
            see "NATS is down" in operating.md.

      - alert: WeirNatsPermissionMissing
        expr: weir_bus_denied_subjects > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "NATS denies {{ $labels.instance }} {{ $value }} subjects"
          description: "`weir check` shows the lines to add to the permissions in NATS."

      - alert: WeirNatsForeignMessages
        expr: rate(weir_bus_unreadable_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot read messages on the subjects of its cluster"
          description: >-
            Another program or an incompatible version sends them. `weir members` shows the versions; otherwise restrict the
            subjects in NATS to the replicas.

      - alert: WeirNatsLosesMessages
        expr: sum by (cluster, instance) (rate(weir_bus_gap_total[5m])) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} keeps missing messages and has to fetch them again"
          description: "Check load and network of NATS: `nats server report connections`."

      - alert: WeirPoliciesReadOnly
        expr: weir_policies_writable == 0 unless on (cluster, instance) weir_bus_connected == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Policies cannot be changed at {{ $labels.instance }}"
          description: >-
            There is no majority of the NATS servers, or their store has lost policies. `weir check` says which.

      - alert: WeirNoLeader
        expr: |
          sum by (cluster) (weir_cluster_leader) != 1
          unless on (cluster) (weir_policies_writable == 0 or weir_bus_connected == 0)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} replicas lead{{ with $labels.cluster }} {{ . }}{{ end }} instead of one"
          description: >-
            Without a leader, rollouts neither advance nor roll back. The log of a replica has the reason: no majority of
            the NATS servers, or a missing permission.

  - name: weir-instances
    rules:
      - alert: WeirExpiryFrozen
        expr: weir_self_preservation_active > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Many instances of {{ $labels.scope }} went silent at once, so none is removed"
          description: >-
            Are their agents cut off from all replicas? See "Many instances went silent" in operating.md.

      - alert: WeirInstancesWithoutOwner
        expr: weir_orphans > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} instances of a dead replica get requests, but their clients have not come back"
          description: >-
            They may be dead, too. `weir check` lists them; `weir evict SERVICE INSTANCE` removes a dead one.

      - alert: WeirInstancesExpire
        expr: rate(weir_leases_expired_total[5m]) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Instances keep ending without a goodbye ({{ $labels.reason }})"
          description: >-
            silent: the lease was not renewed. refused: nothing listens at the address. replaced: another process has
            registered it. Find out whether they crash, or are killed before they can deregister.

      - alert: WeirLimitReached
        expr: rate(weir_admission_rejected_total{reason="LIMIT_REACHED"}[5m]) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} refuses registrations because a limit is reached"
          description: "`weir services` shows which service has grown; operating.md lists the limits under \"Sizing\"."

      - alert: WeirClockWrong
        expr: abs(weir_clock_offset_seconds) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clocks of {{ $labels.instance }} and {{ $labels.peer }} differ by {{ $value | humanizeDuration }}"
          description: Run NTP on both.

      - alert: WeirRecordsQuarantined
        expr: increase(weir_quarantined_records_total[5m]) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Records of {{ $labels.peer }} are dated more than 5 s in the future"
          description: Run NTP there, then restart it.

  - name: weir-agents
    rules:
      - alert: WeirAgentsBehind
        # For a minute already, and at every replica: one that lost an agent asks the others.
        expr: max by (cluster) (weir_alarms{rule="agent-stale"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} agents get no updates"
          description: >-
            They are gone, hang, or reject updates. `/alarms` of a replica names them, and says why; read their logs.

      - alert: WeirChangesArriveLate
        expr: histogram_quantile(0.99, sum by (cluster, instance, le) (rate(weir_watch_ack_seconds_bucket[5m]))) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Agents of {{ $labels.instance }} learn of changes after {{ $value | humanizeDuration }}"
          description: Check the CPU usage of the replica and of its agents.

      - alert: WeirAgentsDisconnected
        expr: rate(weir_watch_slow_closed_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} keeps disconnecting agents that acknowledge nothing for 30 s"
          description: "`weir agents` names them; check their logs and packet loss."
