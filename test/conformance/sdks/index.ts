import type { Sdk } from '../sdk.js';
import { TYPESCRIPT } from './typescript.js';

export const SDKS: readonly Sdk[] = [TYPESCRIPT];
