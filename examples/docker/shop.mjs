// Both services of the example. With ORDERS_URL the program is `web`, and without it `orders`.
import { createServer } from "node:http";
import { hostname } from "node:os";

const { ORDERS_URL } = process.env;

async function answer() {
  if (ORDERS_URL === undefined) return [200, `orders on ${hostname()}\n`];
  const orders = await fetch(ORDERS_URL);
  return [orders.status, `web called ${await orders.text()}`];
}

createServer((_, response) => {
  answer().then(
    ([status, text]) => response.writeHead(status).end(text),
    (error) => response.writeHead(502).end(`${error.cause ?? error}\n`),
  );
}).listen(8080);
