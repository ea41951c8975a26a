import { expect, test } from "vitest";
import { repositoryFile } from "../../support/docs/text-fences.ts";
import { skipWithout } from "../../support/harness/requirements.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { BUILD_TIMEOUT_MS, shellIn } from "./package-shell.ts";
import { installPythonPackage } from "./programs.ts";

const LINTERS = [
  "ruff==0.17.9",
  "mypy==2.5.0",
  "types-grpcio==1.86.1.20261226",
  "types-protobuf==7.37.0.20261227",
];

test(
  "the Python code passes ruff and mypy",
  async () => {
    skipWithout("pip3");
    const tools = scratchFolder();
    const PYTHONPATH = `${tools}:${await installPythonPackage()}`;
    const sh = shellIn(repositoryFile("clients/python"), {
      PYTHONPATH,
      PYTHONDONTWRITEBYTECODE: "1",
    });
    await sh(`python3 -m pip install --quiet --target ${tools} ${LINTERS.join(" ")}`);
    const files = "weir ../../examples/clients/python ../../test/e2e/clients/drivers";
    const ruff = `${tools}/bin/ruff --config pyproject.toml`;
    await sh(`${ruff} check --no-cache ${files}\n${ruff} format --no-cache --diff ${files}`);
    expect(await sh(`python3 -m mypy --cache-dir=${tools}/cache ${files}`)).toMatch(/^Success/);
  },
  BUILD_TIMEOUT_MS,
);

test.each(["clients/go", "examples/clients/go", "test/e2e/clients/drivers/go"])(
  "the Go code in %s passes gofmt and go vet",
  async (path) => {
    skipWithout("go");
    expect(await shellIn(repositoryFile(path))("gofmt -d .\ngo vet ./...")).toBe("");
  },
  BUILD_TIMEOUT_MS,
);
