/** The polynomial of CRC-32. In all numbers here, the highest bit is the coefficient of x^0. */
const POLYNOMIAL = 0xedb88320;

function multiply(a: number, b: number): number {
  let product = 0;
  for (let rest = a | 0, factor = b | 0; rest !== 0; rest <<= 1) {
    product ^= factor & (rest >> 31);
    factor = (factor >>> 1) ^ (POLYNOMIAL & -(factor & 1));
  }
  return product;
}

/** At index n: the factor for 2^n bytes, which is x^(8 · 2^n). */
const FACTORS = new Int32Array(32).fill(1 << 23);
for (let n = 1; n < FACTORS.length; n++) FACTORS[n] = multiply(FACTORS[n - 1]!, FACTORS[n - 1]!);

/** Returns `crc32(bytes, crc) ^ crc32(bytes, 0)`, which depends only on the length of the bytes. */
export function crcShift(crc: number, length: number): number {
  let shifted = crc;
  for (let n = 0, rest = length; rest !== 0; n++, rest >>>= 1) {
    if ((rest & 1) !== 0) shifted = multiply(FACTORS[n]!, shifted);
  }
  return shifted >>> 0;
}
