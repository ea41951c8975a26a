# Sends the logs of `weir server`, `weir agent` and `weir gateway` to Elasticsearch. Start them with --log-format ecs,
# and install the index template once:
#
#   curl -X PUT -H 'Content-Type: application/json' -d @index-template.json http://127.0.0.1:9200/_index_template/weir
#
# Needs Filebeat 8.19 or newer.
filebeat.inputs:
  # The units in packaging/systemd, and the temporary unit of weir-restart-gateway.
  - type: journald
    id: weir
    include_matches.match:
      - _SYSTEMD_UNIT=weir-server.service
      - _SYSTEMD_UNIT=weir-agent.service
      - _SYSTEMD_UNIT=weir-gateway.service
      - _SYSTEMD_UNIT=weir-gateway-standby.service

  # All instances of weir-program@.service and weir-ports@.service, each in one slice. A pattern in `units` would miss instances
  # that first run after Filebeat has started, because journalctl expands patterns only once. The slices need their own
  # input, because an entry must match every field that an input names.
  - type: journald
    id: weir-programs
    include_matches.match:
      - '_SYSTEMD_SLICE=system-weir\x2dprogram.slice'
      - '_SYSTEMD_SLICE=system-weir\x2dports.slice'

  # Containers: enable this one instead. It reads the logs of all containers; limit the paths to Weir's.
  - type: filestream
    id: weir-containers
    enabled: false
    paths: [/var/lib/docker/containers/*/*.log]
    parsers:
      - container: ~

processors:
  # Only Weir's own lines are unpacked. An agent's log also has those of the program that it started: they stay as text
  # in `message`, because the index refuses a line whose fields do not fit its mapping.
  - decode_json_fields:
      when.regexp.message: '^\{"log\.level":"[a-z]+","@timestamp":"[^"]+","process\.pid":\d+,"host\.hostname":"[^"]*","ecs\.version":"[^"]+","service\.name":"weir-(agent|server|haproxy|mirror|kubernetes)",'
      fields: [message]
      # The fields become those of the event, also `message` and `@timestamp`.
      target: ""
      overwrite_keys: true
      expand_keys: true

output.elasticsearch:
  hosts: ["http://127.0.0.1:9200"]
  index: logs-weir-default

setup.template.enabled: false
setup.ilm.enabled: false
