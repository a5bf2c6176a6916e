import type { Sdk } from '../sdk.js';
import { GO } from './go.js';
import { TYPESCRIPT } from './typescript.js';

export const SDKS: readonly Sdk[] = [TYPESCRIPT, GO];
