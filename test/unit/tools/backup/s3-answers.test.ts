import { expect, test } from 'vitest';
import { failureOf } from '../../../../src/tools/backup/s3-answers.js';

test.each([
  ['<Error><Code>NoSuchKey</Code>', 'NoSuchKey'],
  ['<Error><Code>RequestTimeout</Code><Message>a <b> c</Message></Error>', 'RequestTimeout'],
  ['Bad Gateway <br>', ''],
])('the answer %s, which is not well-formed, has the code "%s"', async (text, code) => {
  const response = new Response(null, { status: 400 });
  expect(await failureOf('GET', response, Buffer.from(text))).toMatchObject({ status: 400, code });
});
