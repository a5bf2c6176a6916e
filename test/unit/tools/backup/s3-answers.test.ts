import { expect, test } from 'vitest';
import { failureOf, readListing } from '../../../../src/tools/backup/s3-answers.js';

test.each([
  ['<Error><Code>NoSuchKey</Code>', 'NoSuchKey'],
  ['<Error><Code>RequestTimeout</Code><Message>a <b> c</Message></Error>', 'RequestTimeout'],
  ['Bad Gateway <br>', ''],
])('the answer %s, which is not well-formed, has the code "%s"', async (text, code) => {
  const response = new Response(null, { status: 400 });
  expect(await failureOf('GET', response, Buffer.from(text))).toMatchObject({ status: 400, code });
});

const TRUNCATED = '<IsTruncated>true</IsTruncated>';
const listing = (more: string) =>
  `<ListBucketResult>${TRUNCATED}${more}<NextContinuationToken>t</NextContinuationToken></ListBucketResult>`;

test.each([listing(TRUNCATED), `<Response>${listing('')}</Response>`])(
  'the listing %s continues on another page',
  async (xml) => expect(await readListing(xml)).toEqual({ files: [], next: 't' }),
);
