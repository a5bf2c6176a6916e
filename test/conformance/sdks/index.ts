import type { Sdk } from '../sdk.js';
import { GO } from './go.js';
import { JAVA } from './java.js';
import { PYTHON } from './python.js';
import { TYPESCRIPT, TYPESCRIPT_GRPC } from './typescript.js';

export const SDKS: readonly Sdk[] = [TYPESCRIPT, TYPESCRIPT_GRPC, ...PYTHON, GO, JAVA];
