/** The secondary indexes of a node (storage/data/indexes/types.ts). To add one, define it and list it in INDEXES. */
import { type IndexDefinition, NO_ENTRY } from '../../storage/data/indexes/types.ts';
import { isKeyRecord, METADATA_SLOT, namespaceOfRecord, slotOfRecord } from '../../storage/data/keys.ts';
import { SEQUENCE_NAMESPACE } from '../../values/value.ts';
import { EXPIRY_INDEX } from './expiry-index.ts';

/** The keys of databases, locks and sequences, by namespace and name. */
export const NAME_INDEX: IndexDefinition = {
  id: 0,
  isByKey: true,
  positionOf: (key) =>
    namespaceOfRecord(key) <= SEQUENCE_NAMESPACE && slotOfRecord(key) !== METADATA_SLOT && isKeyRecord(key)
      ? 0
      : NO_ENTRY,
};

export const INDEXES: readonly IndexDefinition[] = [NAME_INDEX, EXPIRY_INDEX];
