/** A service `greeter` with npm's nacos: client.cjs PACKAGE HOST:PORT PORT; see nacos.ts. */
const [folder, serverList, port] = process.argv.slice(2);
const { NacosNamingClient } = require(folder);

const quiet = () => undefined;
const logger = {
  debug: quiet,
  info: quiet,
  warn: quiet,
  error: (line) => process.stderr.write(`${line}\n`),
};
const client = new NacosNamingClient({ logger, serverList, namespace: "public" });
const instance = { ip: "127.0.0.1", port: Number(port) };

async function main() {
  await client.ready();
  await client.registerInstance("greeter", instance);
  client.subscribe("orders", (hosts) => {
    process.stdout.write(`${JSON.stringify(hosts.map((one) => `${one.ip}:${one.port}`))}\n`);
  });
  await new Promise((resolve) => process.stdin.resume().once("end", resolve));
  await client.deregisterInstance("greeter", instance);
  process.exit();
}

void main();
