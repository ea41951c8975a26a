/** A test driver: registers `NAMESPACE SERVICE ID PORT`, reads health changes from stdin, and exits on SIGTERM. */
import { createInterface } from "node:readline";
import { Mesh } from "../../../../src/apps/library/main.ts";

const [namespace = "", service = "", id = "", port] = process.argv.slice(2);
const mesh = await Mesh.connect({ namespace });
const registration = await mesh.register({ service, id, port: Number(port) });
createInterface(process.stdin).on("line", (line) => registration.setHealthy(line === "healthy"));
process.once("SIGTERM", () => void mesh.close().then(() => process.exit()));
process.stdout.write("registered\n");
setInterval(() => registration.status === "evicted" && process.stdout.write("evicted\n"), 500);
