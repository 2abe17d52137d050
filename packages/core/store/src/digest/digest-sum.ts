/** A running 64-bit sum of hashes. Order does not matter, and a term can be subtracted again. */
export interface Hashed {
  readonly high: number;
  readonly low: number;
}

export class DigestSum implements Hashed {
  high = 0;
  low = 0;

  add(term: Hashed): void {
    const low = (this.low + term.low) | 0;
    // The carry is computed without a branch, which the CPU would mispredict half of the time.
    const carry = ((this.low & term.low) | ((this.low | term.low) & ~low)) >>> 31;
    this.low = low;
    this.high = (this.high + term.high + carry) | 0;
  }

  subtract(term: Hashed): void {
    const low = (this.low - term.low) | 0;
    const borrow = ((~this.low & term.low) | ((~this.low | term.low) & low)) >>> 31;
    this.low = low;
    this.high = (this.high - term.high - borrow) | 0;
  }

  equals(other: Hashed): boolean {
    return this.high === other.high && this.low === other.low;
  }
}
