/** The signals that stop any Weir program. SIGQUIT is the stop signal of the nginx and PHP-FPM images. */
export const STOP_SIGNALS = ["SIGTERM", "SIGINT", "SIGQUIT"] as const;

/** Signals that stop only some programs: SIGUSR1 for HAProxy, SIGWINCH for Apache httpd. */
export const OPTIONAL_STOP_SIGNALS = ["SIGUSR1", "SIGUSR2", "SIGWINCH"] as const;

export type StopSignal = (typeof STOP_SIGNALS | typeof OPTIONAL_STOP_SIGNALS)[number];

/**
 * The signals that an agent forwards to its program. Excludes SIGHUP, job control signals, and signals that the kernel
 * or Node raises for the agent itself, such as SIGSEGV, SIGPIPE and SIGPROF.
 */
export const FORWARDED_SIGNALS = [
  ...OPTIONAL_STOP_SIGNALS,
  "SIGALRM",
  "SIGVTALRM",
  "SIGURG",
  "SIGIO",
  "SIGPWR",
  "SIGCONT",
] as const;

/** Programs without a terminal repurpose these signals: gunicorn changes its worker count, Sidekiq stops taking jobs. */
export const JOB_CONTROL_SIGNALS = ["SIGTSTP", "SIGTTIN", "SIGTTOU"] as const;
