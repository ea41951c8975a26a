import { cp, rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { NatsServerProcess } from "../../support/replication/nats-server.ts";
import { FakedTime } from "../alarms/faked-time.ts";
import type { SimulatedMachine, SimulatedNetwork } from "../cluster/network.ts";
import { launchServer } from "../harness/server.ts";
import type { Program, Stage } from "../harness/stage.ts";
import { Disk } from "./disk.ts";
import { SupervisedNats } from "./own-nats.ts";
import type { HistoryRecorder } from "./recorder.ts";
import { ZONES } from "./schedule.ts";
import { SupervisedTestProgram } from "./supervised.ts";

/** The standard ports, which cannot conflict because each program has its own machine. */
export const PORTS = {
  grpc: 7400,
  admin: 7401,
  consul: 8500,
  eureka: 8761,
  nacos: 9848,
  nats: 4222,
  routes: 6222,
  proxy: 15001,
  agentAdmin: 15000,
  inbound: 18080,
  program: 8000,
};

/** One machine each for the replica, the NATS server and the caller. */
export const MACHINES_PER_ZONE = 3;

/** Short ping intervals, because with its defaults NATS takes minutes to detect a dead idle route. */
const NATS_PINGS = 'ping_interval: "2s"\nping_max: 2';

/** A replica on its machine, with a clock and a disk of its own. */
export class ZoneReplica {
  readonly name: string;
  readonly machine: SimulatedMachine;
  readonly clock: FakedTime;
  readonly process: SupervisedTestProgram;
  /** Starts the replica once, without supervision. */
  readonly launch: () => Program;
  readonly disk: Disk;
  /** The host name for the next start. With self-managed NATS, the first host name becomes the replica's id. */
  hostName: string;
  #joinToken: string | undefined;
  readonly stateDir: string;
  readonly #sibling: (name: string, machine: SimulatedMachine) => ZoneReplica;

  constructor(
    stage: Stage,
    recorder: HistoryRecorder,
    name: string,
    machine: SimulatedMachine,
    more: readonly string[],
  ) {
    this.name = name;
    this.machine = machine;
    this.clock = new FakedTime(join(stage.directory, `${name}.clock`));
    this.hostName = name;
    this.disk = new Disk(stage, name);
    this.stateDir = join(this.disk.path, "state");
    this.#sibling = (id, at) =>
      new ZoneReplica(stage, recorder, id, at, [...more, `--replica-id=${id}`]);
    this.launch = () => {
      const named = ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', this.hostName];
      const within = [...machine.within, ...named, ...this.clock.command];
      const registries = (["consul", "eureka", "nacos"] as const).map(
        (port) => `--${port}=${this.address(port)}`,
      );
      return launchServer(stage, name, {
        address: this.address("grpc"),
        advertise: this.address("grpc"),
        adminAddress: this.address("admin"),
        stateDir: this.stateDir,
        joinToken: this.#joinToken,
        // `--insecure` is needed because Nacos clients use plaintext.
        flags: ["--insecure", "--passive-readers=0.0.0.0/0", ...more, ...registries],
        within,
      });
    };
    this.process = new SupervisedTestProgram(
      recorder,
      () => `http://${this.address("admin")}/healthz`,
      this.launch,
    );
  }

  /** Starts the replica with a join token, and restarts it until it has joined. */
  async join(token: string): Promise<void> {
    this.#joinToken = token;
    await this.process.start(true);
    this.#joinToken = undefined;
  }

  address(port: keyof typeof PORTS): string {
    return `${this.machine.ip}:${PORTS[port]}`;
  }

  wipe(): Promise<void> {
    this.hostName = this.name;
    return rm(this.stateDir, { recursive: true, force: true });
  }

  /** Creates an unstarted replica from a copy of this replica's disk, like a snapshot of a running machine. */
  async copy(name: string, machine: SimulatedMachine): Promise<ZoneReplica> {
    const copy = this.#sibling(name, machine);
    this.process.signal("SIGSTOP");
    try {
      // Omits the lock file, because its process would not exist on another machine.
      const filter = (path: string) => basename(path) !== "lock";
      const whole = () => cp(this.stateDir, copy.stateDir, { recursive: true, filter });
      // Retries once, because a write in progress may still rename its file.
      await whole().catch(() => copy.wipe().then(whole));
    } finally {
      this.process.signal("SIGCONT");
    }
    return copy;
  }
}

/** A failure domain: the machines that stay together in a network split. */
export interface Zone {
  readonly replica: ZoneReplica;
  readonly nats: Pick<NatsServerProcess, "kill" | "start" | "wipe" | "signal">;
  readonly natsMachine: SimulatedMachine;
  /**
   * A machine for a clone of the replica. The replica's ports are free on this machine, and most partitions leave it on
   * the replica's side.
   */
  readonly spareMachine: SimulatedMachine;
  readonly callerMachine: SimulatedMachine;
}

/** Creates the zones and starts their NATS servers. The replicas start later, once they have identities. */
export function startZones(
  stage: Stage,
  recorder: HistoryRecorder,
  network: SimulatedNetwork,
  serverArgs: readonly string[],
  hasOwnNats: boolean,
): Promise<Zone[]> {
  const machine = (zone: number, role: number) =>
    network.machines[zone * MACHINES_PER_ZONE + role] as SimulatedMachine;
  const urls = (port: number) => ZONES.map((zone) => `nats://${machine(zone, 1).ip}:${port}`);
  const starts = ZONES.map(async (zone): Promise<Zone> => {
    const natsMachine = machine(zone, 1);
    const others = { spareMachine: natsMachine, callerMachine: machine(zone, 2) };
    const replicaWith = (args: readonly string[]) =>
      new ZoneReplica(stage, recorder, `replica-${zone + 1}`, machine(zone, 0), args);
    if (hasOwnNats) {
      const replica = replicaWith(serverArgs);
      return {
        ...others,
        replica,
        nats: new SupervisedNats(replica),
        natsMachine: replica.machine,
      };
    }
    const { ip, within } = natsMachine;
    const name = `nats-${zone + 1}`;
    const nats = await NatsServerProcess.start({
      port: PORTS.nats,
      host: ip,
      within,
      hasJetStream: true,
      config: `server_name: "${name}"\n${NATS_PINGS}\ncluster { name: "weir", listen: "${ip}:${PORTS.routes}", routes: ${JSON.stringify(urls(PORTS.routes))} }`,
      logPath: join(stage.directory, `${name}.log`),
    });
    stage.onClose(() => nats.stop());
    const replica = replicaWith([
      `--nats=${urls(PORTS.nats)}`,
      `--replica-id=replica-${zone + 1}`,
      ...serverArgs,
    ]);
    return { ...others, replica, nats, natsMachine };
  });
  return Promise.all(starts);
}
