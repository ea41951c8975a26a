/** With Express where it is installed, else with nothing but Node: says its NAME, on /slow after two seconds. */
const { createServer } = require("node:http");

const { NAME, PORT, FRAMEWORK } = process.env;

function answer(request, response) {
  const delayMs = request.url === "/slow" ? 2_000 : 0;
  const end = () => response.setHeader("x-instance", NAME).end(NAME);
  request.resume().on("end", () => setTimeout(end, delayMs));
}

const app = FRAMEWORK ? require(FRAMEWORK)().use(answer) : answer;
// Longer than a run, which is about the end of the process only.
createServer({ keepAliveTimeout: 600_000 }, app).listen(Number(PORT), "127.0.0.1");
