import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { scratchFolder } from "../harness/scratch-folder.ts";

/** A folder with the files of `/proc` that the Docker agent reads. */
export class FakeProc {
  readonly root = scratchFolder();

  setProcess(pid: number, containerId: string, address: string): void {
    this.#write(`${pid}/cgroup`, `0::/../docker-${containerId}.scope\n`);
    this.#write(`${pid}/net/fib_trie`, `Local:\n     |-- ${address}\n        /32 host LOCAL\n`);
  }

  /** @param rows the local address, remote address and state of each socket */
  setSockets(pid: number, table: string, ...rows: string[]): void {
    this.#write(`${pid}/net/${table}`, rows.map((row, i) => `   ${i}: ${row} 0:0\n`).join(""));
  }

  setTcpCounters(pid: number, inUse: number, established: number): void {
    this.#write(`${pid}/net/sockstat`, `TCP: inuse ${inUse} orphan 0 tw 9\nUDP: inuse 1 mem 0\n`);
    this.#write(`${pid}/net/snmp`, `Tcp: MaxConn CurrEstab InSegs\nTcp: -1 ${established} 7\n`);
  }

  setInterfaces(...names: string[]): void {
    this.#write("self/net/dev", names.map((name) => `${name}: 0 0\n`).join(""));
  }

  #write(path: string, text: string): void {
    mkdirSync(dirname(join(this.root, path)), { recursive: true });
    writeFileSync(join(this.root, path), text);
  }
}
