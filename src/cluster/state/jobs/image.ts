import type { ByteReader, ByteWriter } from '../../../shared/base/bytes.js';
import { JOBS_PER_PAGE } from './fields.js';
import type { JobPage } from './page.js';

/*
 * Image of a page: everything that memory holds of its jobs, including node-local links and handles. Only this process reads it.
 * It contains the bodies that were in memory, which have positive handles: see `SpilledBodies`.
 */

export function writeImage(page: JobPage, writer: ByteWriter): void {
  page.writeRows(writer);
  for (let place = 0; place < JOBS_PER_PAGE; place++) {
    const row = page.rows[place]!;
    if (row < 0) continue;
    for (let column = 0; column < 2; column++) {
      const handle = page.body(row, column);
      if (handle > 0) writer.bytes(page.payloads.get(handle));
    }
  }
  const lengthAt = writer.length;
  writer.u32(0);
  page.extras?.writeImage(page.rows, writer);
  writer.u32At(lengthAt, writer.length - lengthAt - 4);
  page.attachments.write(writer, true);
}

export function readImage(page: JobPage, reader: ByteReader): void {
  page.readRows(reader);
  for (let row = 0; row < page.count; row++) {
    for (let column = 0; column < 2; column++) {
      if (page.body(row, column) > 0) page.setBody(row, column, page.payloads.put(reader.bytes()));
    }
  }
  const extras = reader.bytes();
  if (extras.length > 0) page.ownExtras().readImage(extras);
  page.attachments.read(reader, true);
}
