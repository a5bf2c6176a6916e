import { once } from 'node:events';
import { type ClientRequest, type IncomingMessage, request as plainRequest } from 'node:http';
import { type RequestOptions, request as tlsRequest } from 'node:https';
import { text } from 'node:stream/consumers';
import type { HttpAnswer } from './http-request.js';
import { checkAgainstOpenApi } from './openapi.js';

export interface PlainAnswer extends HttpAnswer {
  /** Empty unless the body is JSON. */
  readonly json: Readonly<Record<string, unknown>>;
}

type Headers = Readonly<Record<string, string | number>>;

/** Calls the plain HTTP API. A call is written as `METHOD path`, without `/v1/`. */
export class PlainHttp {
  readonly #origin: string;
  readonly #options: RequestOptions & { readonly token?: string };

  constructor(origin: string, options: RequestOptions & { readonly token?: string } = {}) {
    this.#origin = origin;
    this.#options = options;
  }

  /** Starts a request, by default on a new connection. The caller ends its body. */
  open(call: string, headers: Headers = {}): ClientRequest {
    const [method, path] = call.split(' ');
    const { token, ...options } = this.#options;
    const send = this.#origin.startsWith('https:') ? tlsRequest : plainRequest;
    const all = token === undefined ? headers : { ...headers, authorization: `Bearer ${token}` };
    const below = new URL(this.#origin).pathname.replace(/\/$/, '');
    // Tests destroy requests on purpose. `answerOf` still reports errors.
    return send(this.#origin, {
      agent: false,
      ...options,
      method,
      path: `${below}/v1/${path}`,
      headers: all,
    }).on('error', () => {});
  }

  call(call: string, body: string | Buffer = '', headers: Headers = {}): Promise<PlainAnswer> {
    return answerOf(this.open(call, headers).end(body));
  }

  /** Resolves with the id of the job. `target`: function and query. */
  async submit(target: string, payload = ''): Promise<string> {
    const { status, body, json } = await this.call(`POST submit/${target}`, payload);
    if (status !== 201) throw new Error(body);
    return json.id as string;
  }

  /** Waits for a job. In the result, `to` returns the call for an action on its lease. */
  async lease(fn: string): Promise<PlainAnswer & { id: string; to(action: string): string }> {
    const answer = await this.call(`POST lease?function=${fn}&wait=30s`);
    if (answer.status !== 200) throw new Error(`${answer.status} ${answer.body}`);
    const id = String(answer.headers['gearmesh-job']);
    return {
      ...answer,
      id,
      to: (action) => `POST jobs/${id}/${action}?lease=${answer.headers['gearmesh-lease']}`,
    };
  }
}

/** Rejects if the answer differs from the OpenAPI document. */
export async function answerOf(request: ClientRequest): Promise<PlainAnswer> {
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  const { statusCode, headers } = response;
  const body = await text(response);
  if (!request.writableEnded) request.destroy();
  checkAgainstOpenApi(request.method, request.path, { status: statusCode!, headers, body });
  return {
    status: statusCode!,
    headers,
    body,
    json: headers['content-type'] === 'application/json' ? JSON.parse(body) : {},
  };
}
