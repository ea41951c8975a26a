// A service that calls orders:8080 with grpc-js. callers.ts describes what it prints.
import { createServer } from "node:http";
import { setTimeout as delay } from "node:timers/promises";
import { Client, credentials, status } from "@grpc/grpc-js";

createServer((_, response) => response.end()).listen(8080, "0.0.0.0");
const orders = new Client("orders:8080", credentials.createInsecure());

function call(method) {
  const path = `/shop.Orders/${method}`;
  const options = { deadline: Date.now() + 30_000 };
  return new Promise((resolve) => {
    orders.makeUnaryRequest(path, Buffer.from, String, "", options, (error, answer) =>
      resolve(error ? `${status[error.code]} ${error.details}` : `OK ${answer}`),
    );
  });
}

for (;;) {
  for (const method of ["Get", "Get", "Get", "Get", "Cancel"]) {
    process.stdout.write(`call: ${method} ${await call(method)}\n`);
    await delay(500);
  }
}
