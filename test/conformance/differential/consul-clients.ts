import type { ConsulComparer } from "./consul-side.ts";

const check = (Status: string) => ({ TTL: "10m", Status });

const SERVICES = [
  {
    ID: "a",
    Name: "web",
    Address: "10.0.0.1",
    Port: 81,
    Tags: ["V1", "with.dot"],
    Check: check("passing"),
  },
  {
    ID: "b",
    Name: "web",
    Address: "10.0.0.2",
    Port: 82,
    Tags: [...Array(20).fill("t".repeat(60)), "last"],
    Check: check("warning"),
  },
  { ID: "c", Name: "web", Address: "10.0.0.3", Port: 83, Tags: ["v1"], Check: check("critical") },
  { Name: "Big_Name", Address: "10.0.0.4" },
  { Name: "six", Address: "2001:db8::1" },
  { Name: "down", Address: "10.0.0.5", Check: check("critical") },
  { Name: "portless", Address: "10.0.0.6", Port: undefined },
];

const QUESTIONS = {
  A: [
    ...[
      "web.service",
      "WEB.Service",
      "web.service.dc1",
      "v1.web.service",
      "last.web.service",
      "with.dot.web.service",
      "none.web.service",
    ],
    ...[
      "big_name.service",
      "down.service",
      "unknown.service",
      "portless.service",
      "consul.service",
      "0a000001.addr.dc1",
      "six.service",
    ],
    "127.0.0.1.node",
  ],
  AAAA: ["six.service", "web.service"],
  SRV: ["web.service", "_web._tcp.service", "_web._v1.service", "portless.service", "down.service"],
} as const;

export async function dnsProbes({ read, prepare }: ConsulComparer): Promise<void> {
  for (const service of SERVICES) await prepare((side) => side.register(service));
  for (const type of ["A", "AAAA", "SRV"] as const) {
    for (const name of QUESTIONS[type])
      await read(`dns/${type}/${name}`, (side) => side.dig(`${name}.consul`, type));
  }
}

const WRITES = [
  "services register -name=web -id=one -address=127.0.0.1 -port=81 -tag=a -tag=b -meta=k=v",
  "services register -name=db -address=127.0.0.1 -port=82",
  "maint -enable -service=one -reason=patch",
  "maint -disable -service=one",
  "maint -enable -reason=reboot",
  "maint -disable",
  "services deregister -id=one",
];

const READS = ["catalog services -tags", "maint"];

export async function commandProbes({ read, write }: ConsulComparer): Promise<void> {
  for (const line of WRITES) {
    await write(`command/${line}`, (side) => side.command(...line.split(" ")));
    for (const query of READS)
      await read(`command/${line}/${query}`, async (side) => {
        const { failed, out } = await side.command(...query.split(" "));
        // Remove the agent name, which differs because Weir uses its replica's name.
        return { failed, out: out.replace(/Name: .*/, "") };
      });
  }
  for (const line of [
    "catalog datacenters",
    "catalog services",
    "catalog services -node=127.0.0.1",
  ])
    await read(`command/${line}`, (side) => side.command(...line.split(" ")));
  for (const line of [
    "catalog nodes",
    "members",
    "watch -type=services",
    "watch -type=service -service=db",
    "kv put a b",
  ])
    await write(`command/${line}`, async (side) => (await side.command(...line.split(" "))).failed);
}
