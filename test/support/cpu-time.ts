/** CPU time of this process. Unlike the clock, it does not grow while other processes have the processor. */
export function cpuTimeMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}
