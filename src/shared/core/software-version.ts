/** A build reports its commit as the build metadata of its version, as in `0.4.0+1a2b3c4d5e6f`. Source: semver.org, item 10. */
export function softwareVersionOf(release: string, commit: string | undefined): string {
  const isKnown = commit !== undefined && commit !== "unknown" && /^[\w.-]{1,50}$/.test(commit);
  return isKnown ? `${release}+${commit}` : release;
}

export function splitSoftwareVersion(text: string): {
  readonly version: string;
  readonly commit: string;
} {
  const [version = "", commit = ""] = text.split("+", 2);
  return { version, commit };
}

/** The library and a program that runs from the sources report no commit, so only their releases are compared. */
export function isSameBuild(a: string, b: string): boolean {
  const [one, other] = [splitSoftwareVersion(a), splitSoftwareVersion(b)];
  return (
    one.version === other.version &&
    (one.commit.startsWith(other.commit) || other.commit.startsWith(one.commit))
  );
}
