import type { Sdk } from '../sdk.js';
import { GO } from './go.js';
import { PYTHON } from './python.js';
import { TYPESCRIPT } from './typescript.js';

export const SDKS: readonly Sdk[] = [TYPESCRIPT, ...PYTHON, GO];
