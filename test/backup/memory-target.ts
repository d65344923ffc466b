import type { BackupTarget } from '../../src/backup/target.ts';

export class MemoryTarget implements BackupTarget {
  readonly name = 'memory';
  readonly stored = new Map<string, Buffer>();

  async folders() {
    return [...new Set([...this.stored.keys()].map((path) => path.split('/')[0]!))];
  }

  async files(folder: string) {
    return [...this.stored.keys()].filter((path) => path.startsWith(`${folder}/`)).map((path) => path.split('/')[1]!);
  }

  async read(folder: string, file: string) {
    return this.stored.get(`${folder}/${file}`) ?? null;
  }

  async write(folder: string, file: string, bytes: Buffer) {
    this.stored.set(`${folder}/${file}`, bytes);
  }

  async remove(folder: string, file: string) {
    this.stored.delete(`${folder}/${file}`);
  }
}
