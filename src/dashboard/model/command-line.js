/**
 * A change that the page can make, and the command that does the same.
 * @typedef {object} InstanceChange
 * @property {"drain" | "undrain" | "evict"} verb
 * @property {string} namespace
 * @property {string} service
 * @property {string} instance
 * @property {string} registration
 *
 * @typedef {object} PolicyChange
 * @property {"policy"} verb
 * @property {string} namespace
 * @property {string} service
 * @property {string} balancing `""`: the instances decide
 *
 * @typedef {object} WeightChange
 * @property {"weight"} verb
 * @property {string} namespace
 * @property {string} service
 * @property {string} instance
 * @property {number | null} weight `null` resets it
 * @property {string} why what its present weight is made of
 *
 * @typedef {InstanceChange | PolicyChange | WeightChange} Change
 */

/** Commands ask this address unless told otherwise. */
const USUAL_SERVER = "127.0.0.1:7400";

/** @param {Change} change @param {string} server its gRPC address, or `""` when it is unknown */
export function commandFor(change, server) {
  const { namespace, service } = change;
  const name = namespace === "default" ? service : `${namespace}/${service}`;
  const at = server === "" || server === USUAL_SERVER ? "" : ` --server ${quoted(server)}`;
  if (change.verb === "weight") {
    return `weir weight ${quoted(name)} ${quoted(change.instance)} ${change.weight ?? "--reset"}${at}`;
  }
  if (change.verb !== "policy") {
    return `weir ${change.verb} ${quoted(name)} ${quoted(change.instance)}${at}`;
  }
  const { balancing } = change;
  if (balancing === "") return `weir policy delete ${quoted(name)}${at}`;
  const policy = quoted(JSON.stringify({ namespace, service, balancing }));
  return `echo ${policy} | weir policy apply -f /dev/stdin${at}`;
}

/** Names come from whatever registered: no shell may read more into them. @param {string} text */
function quoted(text) {
  return /^[\w.:/@-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
}
