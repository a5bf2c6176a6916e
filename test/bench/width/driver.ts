/** The driver of the interfaces that Node.js can use; see `Driver`. Its argument is the interface. */
import { createInterface } from 'node:readline';
import { commandScenes } from './command.js';
import { gearmanScenes } from './gearman.js';
import { httpScenes } from './http.js';
import { typescriptScenes } from './typescript.js';

const SCENES = {
  typescript: typescriptScenes,
  http: httpScenes,
  gearman: gearmanScenes,
  command: commandScenes,
};
const via = process.argv[2] as keyof typeof SCENES;
const scenes = await SCENES[via]();
console.log(Object.keys(scenes).join(' '));
for await (const line of createInterface(process.stdin)) {
  const [feature, units] = line.split(' ') as [string, string];
  console.log(await scenes[feature]!(`${via}-${feature}`, Number(units)));
}
process.exit(0);
