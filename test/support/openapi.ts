/** Checks an exchange with the HTTP API against its OpenAPI document. */
import { Ajv2020 } from 'ajv/dist/2020.js';
import { openApiPath, openApiText } from '../../src/server/api/http/v1/openapi/document.js';
import { ROUTES } from '../../src/server/api/http/v1/routes.js';
import type { HttpAnswer } from './http-request.js';

interface Schema {
  readonly type?: string;
  readonly items?: Schema;
}

interface Parameter {
  readonly schema: Schema;
  readonly required?: boolean;
  readonly explode?: boolean;
}

interface Response {
  readonly content?: Record<string, { readonly schema: Schema }>;
  readonly headers?: Record<string, Parameter>;
}

interface Operation {
  readonly parameters: readonly (Parameter & { readonly name: string; readonly in: string })[];
  readonly responses: Record<string, Response>;
}

/** Unlike the published schemas, these reject unknown fields, so that none can be missing from the document. */
const { paths, components } = JSON.parse(openApiText(), (key, value) => {
  if (key === '$ref') return value.replace('#/components/schemas/', 'gearmesh:');
  return value?.type?.includes?.('object') && value.required
    ? { ...value, additionalProperties: false }
    : value;
}) as {
  paths: Record<string, Record<string, Operation>>;
  components: { schemas: Record<string, object>; responses: { Error: Response } };
};

const isTime = (text: string): boolean => !Number.isNaN(Date.parse(text.replace(' ', '+')));
const ajv = new Ajv2020({
  formats: { 'date-time': isTime, int64: true, double: true },
  validateSchema: false,
});
for (const [name, schema] of Object.entries(components.schemas)) ajv.addSchema(schema, `gearmesh:${name}`);

function problemsOf(name: string, schema: Schema, value: unknown): string[] {
  if (ajv.validate(schema, value)) return [];
  return ajv.errors!.map((one) => `${name}${one.instancePath} ${one.message} ${JSON.stringify(one.params)}`);
}

function parse({ type }: Schema, text: string): unknown {
  if (type === 'boolean') return { true: true, false: false }[text];
  return type === 'integer' || type === 'number' ? Number(text) : text;
}

/** `texts`: each occurrence of an option or header. */
function parameterProblems(
  name: string,
  { schema, required, explode }: Parameter,
  texts: string[],
): string[] {
  if (texts.length === 0) return required ? [`${name} is missing`] : [];
  if (schema.items === undefined)
    return texts.length > 1 ? [`${name} is repeated`] : problemsOf(name, schema, parse(schema, texts[0]!));
  return problemsOf(name, schema, explode === false ? texts[0]!.split(',') : texts);
}

function responseProblems(
  { content, headers: known = {} }: Response,
  { headers, body }: HttpAnswer,
): string[] {
  const names = Object.keys(known).map((name) => name.toLowerCase());
  const problems = [
    ...Object.keys(headers)
      .filter((name) => name.startsWith('gearmesh-') && !names.includes(name))
      .map((name) => `the header ${name} is not described`),
    ...Object.entries(known).flatMap(([name, header]) =>
      parameterProblems(name, header, [headers[name.toLowerCase()] ?? []].flat()),
    ),
  ];
  if (content === undefined) return body === '' ? problems : [...problems, 'the body is not described'];
  if ('*/*' in content) return problems;
  const described = content[headers['content-type'] ?? ''];
  if (described === undefined) return [...problems, `the type ${headers['content-type']} is not described`];
  return [...problems, ...problemsOf('body', described.schema, JSON.parse(body))];
}

/** Throws if the document does not describe the answer, or forbids the query of a call that has succeeded. */
export function checkAgainstOpenApi(method: string, target: string, answer: HttpAnswer): void {
  const [path = '', ...query] = target.slice(target.indexOf('/v1/')).split('?');
  const route = ROUTES.find((one) => one.method === method && one.pattern.test(path));
  // Proxies, the HTTP parser and the check for TLS also answer. Only the API sets this header.
  if (route === undefined || !String(answer.headers['content-security-policy']).startsWith('sandbox')) return;
  const { parameters, responses } = paths[openApiPath(route)]![method.toLowerCase()]!;
  const response =
    responses[answer.status] ?? (answer.status >= 400 ? components.responses.Error : undefined);
  const problems = response ? responseProblems(response, answer) : ['the status is not described'];
  const options = new URLSearchParams(query.join('?').replace(/%5B\d+%5D=/g, '='));
  // The document offers no form that causes a warning.
  const isPlainSuccess = answer.status < 300 && answer.headers.warning === undefined;
  for (const one of isPlainSuccess ? parameters : [])
    if (one.in === 'query') problems.push(...parameterProblems(one.name, one, options.getAll(one.name)));
  if (problems.length > 0)
    throw new Error(
      `${method} ${route.path} ${answer.status} differs from the OpenAPI document: ${problems.join('; ')}`,
    );
}
