import { type ChildProcess, spawn } from 'node:child_process';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { until } from '../support/real-cluster.js';

export const ADDRESS = '192.0.2.2';
/** Ends only a hang, also on a busy host. */
export const SLOW_MS = 600_000;
const SHELL_PORT = 23;
const MACHINE = `-accel tcg -cpu Westmere -smp 1 -m 2048 -nodefaults -display none -serial stdio -kernel kernel -initrd initrd
  -device virtio-rng-pci
  -drive file=disk,format=raw,if=virtio -netdev tap,id=n,ifname=tap0,script=no,downscript=no -device virtio-net-pci,netdev=n,romfile=`;
/** The flags from `mitigations` on save time under emulation. */
const KERNEL = `root=/dev/vda rw quiet console=ttyS0 systemd.journald.forward_to_console=1
  mitigations=off apparmor=0 audit=0 init_on_alloc=0 nowatchdog norandmaps tsc=reliable cryptomgr.notests no_timer_check`;

/** One boot of the machine that disk.sh has written to a folder. Its journal goes to standard output. */
export class Guest {
  readonly #qemu: ChildProcess;

  constructor(folder: string) {
    this.#qemu = spawn(
      'qemu-system-x86_64',
      [...MACHINE.split(/\s+/), '-append', KERNEL.replace(/\s+/g, ' ')],
      {
        cwd: folder,
        stdio: ['ignore', 'pipe', 'inherit'],
      },
    );
    this.#qemu.stdout!.pipe(process.stdout);
  }

  /** Runs a script as root, and returns its output and errors. */
  shell(script: string): Promise<string> {
    const signal = AbortSignal.timeout(SLOW_MS);
    return text(connect({ host: ADDRESS, port: SHELL_PORT, signal }).end(`${script}\n`));
  }

  /** Resolves when the machine is off. */
  off(): Promise<void> {
    return until(SLOW_MS, () => (this.#qemu.exitCode ?? this.#qemu.signalCode) !== null);
  }

  /** Loses the page cache of the guest. Writes that have reached the virtual disk stay, even without a flush. */
  cutPower(): Promise<void> {
    this.#qemu.kill('SIGKILL');
    return this.off();
  }
}
