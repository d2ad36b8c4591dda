// The site's manifest, which `sim web` generates.

/** @import {Reply} from './simulator.js' */
/** @typedef {Record<'Name' | 'What' | 'Rule' | 'Section' | 'Scope' | 'Story', string> & {Edits: Record<'File' | 'Old' | 'New', string>[]}} Bug */

/** @type {{scenarios: string[], topics: {Heading: string, Lines: string[]}[], bugs: Bug[],
 *   renamed: Record<string, string>, steps: string, files: string[], welcome: Reply}} */
export const contents = await (await fetch('contents.json')).json()
