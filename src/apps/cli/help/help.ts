import { type Command, Help, type HelpConfiguration, type Option } from "commander";
import { CONNECTION_HELP_GROUP, GENERAL_HELP_GROUP } from "../connection.ts";
import { EXAMPLES } from "./examples.ts";

/** The option groups that the help lists after a command's own flags. */
const LAST_GROUPS = [GENERAL_HELP_GROUP, CONNECTION_HELP_GROUP];

/** A longer flag gets a line of its own, which leaves room for descriptions in 80 columns. */
const MAX_TERM_WIDTH = 30;

const standard = Help.prototype;

/** The layout of `--help`: usage, description, examples, the command's own flags, then shared flags. */
const HELP_LAYOUT: HelpConfiguration = {
  formatHelp(command, helper) {
    const sections = standard.formatHelp.call(helper, command, helper).split("\n\n");
    const examples = examplesText(command).replace(/^(?=.)/gm, "  ");
    if (examples !== "") sections.splice(2, 0, `Examples:\n${examples}`);
    return sections.join("\n\n");
  },
  groupItems(_all, visible, headingOf) {
    const rank = (item: (typeof visible)[number]) => LAST_GROUPS.indexOf(headingOf(item));
    return Map.groupBy(
      visible.toSorted((a, b) => rank(a) - rank(b)),
      headingOf,
    );
  },
  visibleOptions(command) {
    const options = standard.visibleOptions.call(this, command);
    return options.toSorted((a, b) => Number(b.mandatory) - Number(a.mandatory));
  },
  optionDescription: (option: Option) =>
    `${standard.optionDescription(option)}${option.mandatory ? " (required)" : ""}`,
  padWidth: (command, helper) => Math.min(standard.padWidth(command, helper), MAX_TERM_WIDTH),
  formatItem(term, width, description, helper) {
    const fits = helper.displayWidth(term) <= width;
    const item = standard.formatItem.call(helper, fits ? term : "", width, description, helper);
    return fits ? item : `  ${term}\n${item}`;
  },
};

export function applyHelpLayout(command: Command): void {
  for (const child of command.configureHelp(HELP_LAYOUT).commands) applyHelpLayout(child);
}

/** The words that select a command, for example `weir token create`. */
export function commandPath(command: Command): string {
  return command.parent ? `${commandPath(command.parent)} ${command.name()}` : command.name();
}

/** The examples of a command as commented shell lines; empty for a hidden command. */
export function examplesText(command: Command): string {
  const examples = EXAMPLES[commandPath(command)] ?? [];
  return examples.map(([comment, line]) => `# ${comment}\n${line}`).join("\n\n");
}
