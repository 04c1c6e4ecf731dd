import fc from 'fast-check'

// Loaded only where the variable is set (vitest.config.ts). A property that fails prints its seed.
fc.configureGlobal({ seed: Number(process.env['PROPERTY_SEED']) })
