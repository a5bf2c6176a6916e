export {
  createHttpServer,
  type HttpLimits,
  type HttpOptions,
  type HttpServer,
} from './server.js';
