export interface UnitSettings {
  readonly env: Readonly<Record<string, string>>;
  /** The words of `ExecStart`. */
  readonly command: readonly string[];
}

export interface Systemd {
  /**
   * Sends assignments such as `READY=1`; see sd_notify(3). `undefined` unless systemd expects notifications from this
   * process.
   */
  readonly notify: ((assignments: readonly string[]) => Promise<void>) | undefined;
  /**
   * @returns `undefined` without systemd, and for a unit that is neither enabled, started nor configured
   * @throws MeshError if an environment file cannot be read
   */
  unitSettings(unit: string): Promise<UnitSettings | undefined>;
}
