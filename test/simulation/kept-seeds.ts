/** Seeds that found something once: what they found must stay found. */
export const KEPT_SEEDS: readonly { readonly seed: number; readonly found: string }[] = [
  { seed: 5, found: "a wall clock that was set right dated registrations an hour ahead" },
  { seed: 22, found: "a known process was refused for its time, and its instance ended" },
  { seed: 52, found: "an earlier expiry that was told late undid a deregistration" },
  { seed: 66, found: "an operator's decision never reached the owner" },
  { seed: 107, found: "a restarted replica was to adopt what it had lost" },
  { seed: 211, found: "two new lives in a row forgot what the first one held" },
  { seed: 324, found: "a drain was SAFE while an agent held on to what it had" },
  { seed: 2629, found: "a new life under a lower epoch was never listened to" },
  { seed: 11063, found: "a paused replica took its pause for a grace period that had passed" },
  { seed: 70072, found: "what moved to a replica that had just fallen silent was ended" },
  { seed: 1161, found: "a clock that was set back before a restart forgot a deregistration" },
  { seed: 1215, found: "a drain that had been taken back was remembered" },
  { seed: 3883, found: "a list in chunks counted as acknowledged with its first chunk" },
  { seed: 9978, found: "what was reported in an earlier drain counted for an evicted process" },
  { seed: 12107, found: "an earlier attachment that a new life remembered had no owner" },
  { seed: 13514, found: "a life too short to be copied left an epoch that its next one was below" },
  { seed: 8354, found: "a decision that only an outranked record told never reached the owner" },
  {
    seed: 1725,
    found: "a paused replica took earlier answers of the others for present ones",
  },
  { seed: 1117, found: "a replica took its own time of being cut off for another one's absence" },
  {
    seed: 1793,
    found: "after an outage, a replica that was not heard again counted as having no demand",
  },
  {
    seed: 1979,
    found: "after a raised epoch, a replica that lacked an instance seemed to have all",
  },
];
