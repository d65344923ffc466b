/** Makes all records of a store in memory cold, and counts the point reads that would wait for the disk. */
export function watchColdReads(device, store, wait = () => Promise.resolve()) {
  const counts = { blockingCount: 0 };
  const cached = new Set<string>();
  const getSync = store.getSync.bind(store);
  device.hasSlowReads = true;
  store.mayHave = () => true;
  store.prefetch = (keys) => Promise.all(keys.map((key) => wait().then(() => cached.add(key.join()))));
  store.getSync = (key) => {
    if (!cached.has(key.join())) counts.blockingCount++;
    return getSync(key);
  };
  return counts;
}
