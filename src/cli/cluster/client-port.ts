import { connect } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { splitAddress } from '../../config/address.ts'
import { afterLookup, machineTimers } from '../../tcp/name-lookups.ts'
import type { ClientPort } from './examined.ts'

const timeoutMs = 2_000

/** Tries a client address with TLS, and without it if the node does not speak TLS. */
export async function examinePort(address: string): Promise<ClientPort> {
  const certificateEnds = await certificateEnd(address)
  const isOpen = certificateEnds !== null || (await answers(address))
  return { address, isOpen, certificateEnds }
}

/** Null: no TLS there. Nobody is asked to trust the certificate. */
function certificateEnd(address: string): Promise<number | null> {
  const { host, port } = splitAddress(address)
  return new Promise((resolve) => {
    const socket = connectTls({ host, port, rejectUnauthorized: false }, () => {
      const ends = Date.parse(socket.getPeerCertificate().valid_to)
      socket.destroy()
      resolve(Number.isNaN(ends) ? null : ends)
    })
    const fail = (): void => {
      socket.destroy()
      resolve(null)
    }
    const cancel = afterLookup({ socket, host }, machineTimers, timeoutMs, fail)
    socket.on('error', fail).on('close', cancel)
  })
}

function answers(address: string): Promise<boolean> {
  const { host, port } = splitAddress(address)
  return new Promise((resolve) => {
    const socket = connect({ host, port })
    const end = (isOpen: boolean) => (): void => {
      socket.destroy()
      resolve(isOpen)
    }
    const cancel = afterLookup({ socket, host }, machineTimers, timeoutMs, end(false))
    socket.on('connect', end(true)).on('error', end(false)).on('close', cancel)
  })
}
