import { vi } from 'vitest'

// A command that lowers the priority of its process would do so for all later tests of the worker (vitest.config.ts).
vi.mock('../src/cli/low-priority.ts', () => ({ takeLowPriority: () => undefined }))
