import type { CallStatus, MethodCall } from "../../../src/apps/cli/call/method-caller.ts";
import type { ComposeHost } from "../../../src/apps/cli/compose/compose-host.ts";
import type { CliContext } from "../../../src/apps/cli/context.ts";
import type { LocalIdentityStore } from "../../../src/apps/cli/identity/local-identity.ts";
import { runCli } from "../../../src/apps/cli/programs/program.ts";
import type {
  ConfiguredProgram,
  ParsedFlags,
  ProgramLoader,
} from "../../../src/apps/cli/programs/programs.ts";
import { CLI_COMMANDS } from "../../../src/apps/cli/verbs.ts";
import type { SendResult } from "../../../src/apps/control-plane/alarms/alarm-channel.ts";
import type { MigrationConfig, MirrorConfig } from "../../../src/apps/mirror/config.ts";
import type { MigrationPlan } from "../../../src/apps/mirror/main.ts";
import type { ControlPlaneAccessSettings } from "../../../src/client/control-plane-access.ts";
import { ControlPlaneClient } from "../../../src/client/control-plane-client.ts";
import type { ServicePolicy } from "../../../src/routing/core/service-policy.ts";
import { keyOfName } from "../../../src/shared/core/resource.ts";
import type { StopSignal } from "../../../src/shared/core/signals.ts";
import type { KubernetesApi } from "../../../src/shared/kubernetes/kubernetes-api-types.ts";
import { fakeNetwork } from "../client/fake-network.ts";
import { FakeAttachSource, FakeLog, FakeWatchSource } from "../client/fake-streams.ts";
import { FakeClock } from "../determinism/fake-clock.ts";
import { FakeCheckProbe } from "./fake-check-probe.ts";
import { FakeComposeHost } from "./fake-compose-host.ts";
import { FakeControlPlaneApi } from "./fake-control-plane-api.ts";

// Load all commands in advance, so that a command waits only for promises during a test.
await Promise.all(CLI_COMMANDS.map(({ load }) => load()));

/** A fake terminal, keyboard and control plane for CLI tests. */
export class FakeCli {
  systemd: CliContext["systemd"] = { notify: undefined, unitSettings: async () => undefined };
  composeHost: ComposeHost = new FakeComposeHost();
  kubernetes: KubernetesApi | undefined;
  readonly api = new FakeControlPlaneApi();
  /** Additional control planes, by address. */
  readonly others = new Map<string, FakeControlPlaneApi>();
  readonly watches = new FakeWatchSource();
  readonly attachments = new FakeAttachSource();
  readonly probe = new FakeCheckProbe();
  readonly clock = new FakeClock();
  /** Existing text files by path. */
  readonly files = new Map<string, string>();
  /** The policies in the server's policy file. */
  kept: ServicePolicy[] = [];
  /** The send results of test alarms, by channel. */
  alarmResults = new Map<string, SendResult>();
  readonly env: Record<string, string | undefined> = {};
  /** The captured standard output. `said` holds standard error. */
  out = "";
  said = "";
  /** The address of every connection opened. */
  readonly connected: string[] = [];
  /** Access settings of the last connection. */
  access: ControlPlaneAccessSettings = {};
  /** The started programs, with their settings. */
  readonly started: {
    readonly program: string;
    readonly flags: ParsedFlags;
    readonly command: readonly string[];
  }[] = [];
  /** The configuration of the last `weir mirror`. */
  mirrored: MirrorConfig | undefined;
  /** The configuration of the last `weir migrate`. */
  migrated: MigrationConfig | undefined;
  migrationPlan: MigrationPlan = { services: [], left: new Map(), isWeirKnown: true };
  /** The result of configuring any program, or the error to throw instead. */
  configured: ConfiguredProgram | Error = new Error(
    "a test that starts a program must set `configured`",
  );
  agentIsReady = true;
  /** The size of standard output's terminal; `undefined` for a file or a pipe. */
  terminalSize: { rows: number; columns: number } | undefined;
  /** The agent's response for any path except `/ready`. */
  agentAnswer: (path: string) => { status: number; body: string } = () => ({
    status: 404,
    body: "there is no such page\n",
  });
  /** The recorded gRPC method calls, each with its service. */
  readonly calls: (MethodCall & { readonly service: string })[] = [];
  /** The responses that every method call receives before `callEnd`. */
  answers: readonly unknown[] = [];
  callEnd: CallStatus = { status: "OK", message: "" };
  press: (signal: StopSignal) => void = () => undefined;
  hangUp: () => void = () => undefined;

  /** Runs a command line, split at spaces without quoting. @returns the exit code */
  run(line: string): Promise<number> {
    return runCli(line.split(" "), this.context(), this.#programs());
  }

  /** Runs a command, advancing the clock one second at a time until it exits. @param each called before each second */
  async runToEnd(line: string, each: () => void = () => undefined): Promise<number> {
    let exit: number | undefined;
    const ended = this.run(line).then((code) => {
      exit = code;
      return code;
    });
    while (exit === undefined) {
      await new Promise((resolve) => setImmediate(resolve));
      each();
      this.clock.advance(1_000);
    }
    return await ended;
  }

  context(): CliContext {
    const stopped = new Promise<StopSignal>((resolve) => {
      this.press = resolve;
    });
    return {
      env: this.env,
      systemd: this.systemd,
      clock: this.clock,
      commit: async () => "0123456789ab",
      version: "1.2.3",
      newId: () => "process-1",
      terminal: {
        hasColours: false,
        size: () => this.terminalSize,
        out: (text) => {
          this.out += text;
        },
        say: (text) => {
          this.said += `${text}\n`;
        },
      },
      signals: {
        stop: () => stopped,
        onHangup: (listener) => {
          this.hangUp = listener;
        },
      },
      connect: async (address, access) => {
        this.connected.push(address);
        this.access = access;
        return this.others.get(address) ?? this.api;
      },
      client: async (addresses) =>
        new ControlPlaneClient(addresses, {
          clock: this.clock,
          random: () => 0.5,
          log: new FakeLog(),
          softwareVersion: "1.2.3",
          newId: () => "process-1",
          watchSource: this.watches,
          attachSource: this.attachments,
        }),
      openMethods: async (_address, _access, { namespace, service }) => ({
        call: async (call, onAnswer) => {
          this.calls.push({ ...call, service: `${namespace}/${service}` });
          for (const answer of this.answers) onAnswer(answer);
          return this.callEnd;
        },
        close: async () => undefined,
      }),
      resolveHost: async () => [],
      network: async () => fakeNetwork,
      localIdentity: async () => ({ isInitialised: () => false }) as unknown as LocalIdentityStore,
      joinedServers: () => [],
      identityServices: () => [],
      withIdentity: async (_addresses, access) => access,
      kubernetes: async () => this.kubernetes ?? Promise.reject(new Error("no cluster here")),
      checkProbe: async () => this.probe,
      readText: async (path) => this.files.get(path) ?? "",
      readPolicies: async () =>
        this.kept.map(({ namespace, service, balancing }) => ({
          key: keyOfName({ kind: "Policy", namespace, name: service }),
          spec: JSON.stringify({ balancing }),
        })),
      readDocuments: () => Promise.reject(new Error("no files here")),
      backupFolder: () => Promise.reject(new Error("no folders here")),
      composeHost: async () => this.composeHost,
      testAlarms: async () => this.alarmResults,
      agentPage: async (address, path, access) => {
        this.connected.push(address);
        this.access = access;
        if (path !== "/ready") return this.agentAnswer(path);
        return { status: this.agentIsReady ? 200 : 503, body: "no control plane yet\n" };
      },
    };
  }

  #programs(): ProgramLoader {
    const configure =
      (program: string) =>
      async (flags: ParsedFlags, command: readonly string[] = []) => {
        this.started.push({ program, flags, command });
        if (this.configured instanceof Error) throw this.configured;
        return this.configured;
      };
    return {
      withEnvironment: () => this.#programs(),
      server: configure("server"),
      agent: configure("agent"),
      dev: configure("dev"),
      gateway: configure("gateway"),
      capture: configure("capture"),
      closePorts: () => Promise.reject(new Error("the fake loads no such program")),
      kubernetes: configure("kubernetes"),
      haproxy: (settings) => configure("haproxy")({ settings: JSON.stringify(settings) }),
      demo: () => configure("demo")({}),
      mirror: (config) => {
        this.mirrored = config;
        return configure("mirror")({});
      },
      migrate: (config) => {
        this.migrated = config;
        return configure("migrate")({});
      },
      planMigration: async (config) => {
        this.migrated = config;
        return this.migrationPlan;
      },
    };
  }
}
