import type { PackageDefinition } from '@grpc/proto-loader'
import { clientObjectLimits } from '../wire/client-codec.ts'

/** Fields of a message, with those of its parts and each element of a list. Above: it is not decoded. */
const maxFields = clientObjectLimits.maxKeys

/** Decoding this message would take too long. */
export class TooManyFields extends Error {}

/** What @grpc/proto-loader says of a message: a DescriptorProto. */
interface Descriptor {
  readonly name: string
  readonly field: readonly { number: number; type: string; typeName: string }[]
  readonly nestedType: readonly Descriptor[]
}

/** The fields of a message by their numbers: the shape of a part, or the name of a type. */
type Shape = ReadonlyMap<number, Shape | string>

/** Gives a function that throws unless the bytes are a message `name` of model.proto with few enough fields. */
export function fieldCheck(types: PackageDefinition, name: string): (bytes: Buffer) => void {
  const named = (one: string): Descriptor => (types[`pbx.${one}`] as { type: Descriptor }).type
  const shapeOf = ({ field, nestedType }: Descriptor): Shape =>
    new Map(
      field.map(({ number, type, typeName }): [number, Shape | string] => {
        if (type !== 'TYPE_MESSAGE') return [number, type]
        return [number, shapeOf(nestedType.find((one) => one.name === typeName) ?? named(typeName))]
      }),
    )
  const shape = shapeOf(named(name))
  return (bytes) => new FieldWalk(bytes).through(shape, bytes.length)
}

/** https://protobuf.dev/programming-guides/encoding/ */
const wire = { varint: 0, eightBytes: 1, withLength: 2, fourBytes: 5 } as const

/** Counts fields without making anything of them. It takes only what encoders of proto3 write, so that the decoder reads the same. */
class FieldWalk {
  readonly #bytes: Buffer
  #at = 0
  #fields = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  through(shape: Shape, end: number): void {
    while (this.#at < end) {
      if (++this.#fields > maxFields) throw new TooManyFields()
      const tag = this.#varint(false)
      const [known, type] = [shape.get(tag >>> 3), tag & 7]
      if (known !== undefined && type !== wireTypeOf(known)) throw new RangeError('wrong wire type')
      if (type === wire.varint) this.#varint(known === undefined || known === 'TYPE_INT64')
      else if (type === wire.eightBytes) this.#at += 8
      else if (type === wire.fourBytes) this.#at += 4
      else if (type === wire.withLength) {
        const length = this.#varint(false)
        if (typeof known === 'object') this.through(known, this.#at + length)
        else this.#at += length
      } else throw new RangeError('no wire type of proto3')
    }
    if (this.#at > end) throw new RangeError('a field is cut off')
  }

  /** Its lower 32 bits. */
  #varint(isLong: boolean): number {
    let value = 0
    for (let size = 1; size <= 10; size++) {
      const byte = this.#bytes.readUInt8(this.#at++)
      if (size <= 5) value |= (byte & 127) << (7 * (size - 1))
      if (byte >= 128) continue
      if (isLong || size <= 5 || size === 10) return value >>> 0
      break
    }
    throw new RangeError('a number is too long')
  }
}

/** Requests have neither lists of numbers nor numbers of a fixed size. */
function wireTypeOf(known: Shape | string): number {
  const hasLength = typeof known === 'object' || known === 'TYPE_STRING' || known === 'TYPE_BYTES'
  return hasLength ? wire.withLength : wire.varint
}
