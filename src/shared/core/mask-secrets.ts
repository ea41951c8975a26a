/** Masks the secrets that another server echoed in its response, also in their JSON and URL encodings. */
export function maskSecrets(text: string, secrets: readonly (string | undefined)[]): string {
  const forms = secrets.flatMap((one) =>
    one ? [one, JSON.stringify(one).slice(1, -1), encodeURIComponent(one)] : [],
  );
  const longestFirst = forms.sort((a, b) => b.length - a.length);
  return longestFirst.reduce((rest, secret) => rest.replaceAll(secret, "***"), text);
}
