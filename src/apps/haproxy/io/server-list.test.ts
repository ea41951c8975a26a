import { expect, test } from "vitest";
import { parseServerList } from "./server-list.ts";

/** Output of HAProxy 2.6.12, without most statistics columns. */
const ANSWER = `1
# be_id be_name srv_id srv_name srv_addr srv_op_state srv_admin_state srv_uweight srv_iweight srv_time_since_last_change srv_check_status srv_check_result srv_check_health srv_check_state srv_agent_state bk_f_forced_id srv_f_forced_id srv_fqdn srv_port srvrecord srv_use_ssl srv_check_port srv_check_addr srv_agent_addr srv_agent_port
3 orders 1 fixed 127.0.0.1 0 5 1 1 268 1 0 0 14 0 0 0 - 18999 - 0 0 - - 0
3 orders 2 weir:a 127.0.0.1 2 0 256 256 2 1 0 0 0 0 0 0 - 18082 - 0 0 - - 0
3 orders 3 weir:b ::1 2 8 77 77 1 1 0 0 0 0 0 0 - 18081 - 0 0 - - 0

# pxname,svname,qcur,qmax,scur,smax,slim,stot
orders,fixed,0,0,0,0,,0
orders,weir:a,0,0,0,0,,0
orders,weir:b,1,0,2,3,,9`;

test("parseServerList parses HAProxy's server states and statistics", () => {
  expect(parseServerList(ANSWER)).toEqual([
    ...[
      { name: "fixed", address: "127.0.0.1", port: 18_999, weight: 1, state: "maint" },
      { name: "weir:a", address: "127.0.0.1", port: 18_082, weight: 256, state: "ready" },
      { name: "weir:b", address: "::1", port: 18_081, weight: 77, state: "drain" },
    ].map((server, i) => ({
      ...server,
      isUp: i > 0,
      requests: i === 2 ? 3 : 0,
      sinceSeconds: [268, 2, 1][i],
    })),
  ]);
});
