/** CPU time of this process. Unlike the clock, it does not grow while other processes use the CPU. */
export function cpuTimeMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}
