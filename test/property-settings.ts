import * as fc from 'fast-check'

/** A property that fails prints its seed. */
const seed = process.env['PROPERTY_SEED']

fc.configureGlobal({
  // Otherwise lists and texts have some ten items at most, whatever their `maxLength` says.
  defaultSizeToMaxWhenMaxSpecified: true,
  ...(seed !== undefined && { seed: Number(seed) }),
})
