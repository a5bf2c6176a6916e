/** Builds the OpenAPI document from the table of routes. A node loads this module at the first request for the document. */
import { ROUTES, type Route } from '../routes.js';
import { ERROR, OPERATIONS } from './operations.js';
import { optionOf } from './parameters.js';
import { text } from './schema.js';
import { SHAPES } from './shapes.js';

/** The names differ from those of all options, because generators put both into one list of arguments. */
const PLACEHOLDERS = { FUNCTION: 'function_name', GROUP: 'group_id', ID: 'job_id' };

export function openApiPath({ path }: Route): string {
  return Object.entries(PLACEHOLDERS).reduce((done, [word, name]) => done.replace(word, `{${name}}`), path);
}

/** Throws if the route or one of its options is not described. */
function operationOf(route: Route): object {
  const key = `${route.method} ${route.path}`;
  const operation = OPERATIONS[key];
  if (operation === undefined || (operation.request !== undefined) !== route.takesBody)
    throw new Error(`${key} needs an entry in OPERATIONS, with a request exactly if it takes a body`);
  const { id, summary, request, responses } = operation;
  return {
    operationId: id,
    summary,
    parameters: [
      ...Object.entries(PLACEHOLDERS)
        .filter(([word]) => route.path.includes(word))
        .map(([, name]) => ({ name, in: 'path', required: true, schema: text })),
      ...route.options.map((name) => ({
        name: name.replace('.NAME', ''),
        in: 'query',
        ...optionOf(id, name),
      })),
      ...Object.entries(request?.headers ?? {}).map(([name, header]) => ({ name, in: 'header', ...header })),
    ],
    requestBody: request && { description: request.description, content: request.content },
    responses: { ...responses, default: { $ref: '#/components/responses/Error' } },
  };
}

/** Returns the document as JSON. It contains nothing of the node or its cluster. */
export function openApiText(): string {
  const paths: Record<string, object> = {};
  for (const route of ROUTES) {
    const path = openApiPath(route);
    paths[path] = { ...paths[path], [route.method.toLowerCase()]: operationOf(route) };
  }
  const document = {
    openapi: '3.1.0',
    info: {
      title: 'Gearmesh',
      version: '1',
      description: 'The HTTP API of each node. docs/using/http.md explains it. Responses can gain fields.',
      license: { name: 'Apache License 2.0', identifier: 'Apache-2.0' },
    },
    servers: [{ url: '/' }],
    security: [{ token: [] }, {}],
    paths,
    components: {
      schemas: SHAPES,
      responses: { Error: ERROR },
      securitySchemes: {
        token: {
          type: 'http',
          scheme: 'bearer',
          description: 'Without a token, the client certificate counts.',
        },
      },
    },
  };
  return `${JSON.stringify(document, null, 2)}\n`;
}
