/** What stops any of Weir's programs. SIGQUIT is the stop signal of nginx's and PHP-FPM's images. */
export const STOP_SIGNALS = ["SIGTERM", "SIGINT", "SIGQUIT"] as const;

/** Stop signals of some programs only: SIGUSR1 of HAProxy, SIGWINCH of Apache's httpd. */
export const OPTIONAL_STOP_SIGNALS = ["SIGUSR1", "SIGUSR2", "SIGWINCH"] as const;

export type StopSignal = (typeof STOP_SIGNALS | typeof OPTIONAL_STOP_SIGNALS)[number];

/**
 * What an agent passes on to its program. Missing are SIGHUP, the signals of job control, and those that the kernel or Node
 * raise for the agent's own faults and needs, such as SIGSEGV, SIGPIPE and SIGPROF.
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

/** Without a terminal, programs give them other meanings: gunicorn changes its number of workers, Sidekiq stops taking jobs. */
export const JOB_CONTROL_SIGNALS = ["SIGTSTP", "SIGTTIN", "SIGTTOU"] as const;
