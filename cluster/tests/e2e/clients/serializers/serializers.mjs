// Confluent's serializers for JavaScript, or the registry client of KafkaJS. TestSerializers says what this program
// reads and prints. Before its arguments come DIRECTORY, where the clients are installed, and 'confluent' or 'kafkajs'.
// After 'latest' may come another Protobuf message to write. Of such a message, it prints "read NAME".
import { readFileSync } from 'node:fs'
import { Agent } from 'node:https'
import { createRequire } from 'node:module'

const [directory, which, url, authority, login, folder, mode, messageName = 'shop.Order'] = process.argv.slice(2)
const load = createRequire(directory + '/')
const agent = new Agent({ ca: readFileSync(authority) })
const [username, password] = [login.slice(0, login.indexOf(':')), login.slice(login.indexOf(':') + 1)]
/** @type {Record<string, {type: string, extension: string, reference: string}>} */
const formats = {
  avro: { type: 'AVRO', extension: 'avsc', reference: 'shop.Money' },
  json: { type: 'JSON', extension: 'json', reference: 'money.json' },
  protobuf: { type: 'PROTOBUF', extension: 'proto', reference: 'money.proto' },
}
const text = (/** @type {string} */ name) => readFileSync(`${folder}/${name}`, 'utf8')

/** @typedef {{id: number, price: {cents: number}, note?: string, $typeName?: string}} Order */
/** @typedef {{write(topic: string, version: number, order: Order): Promise<Buffer>, read(topic: string, data: Buffer): Promise<Order>}} Client */

/** @returns {Client} */
function confluent() {
  const c = load('@confluentinc/schemaregistry')
  const { create, createFileRegistry, createMutableRegistry, fromBinary } = load('@bufbuild/protobuf')
  const { FileDescriptorSetSchema } = load('@bufbuild/protobuf/wkt')
  const client = new c.SchemaRegistryClient({
    baseURLs: [url], createAxiosDefaults: { httpsAgent: agent }, basicAuthCredentials: { credentialsSource: 'USER_INFO', userInfo: login },
  })
  /** @type {Record<string, any>} */
  const readers = { avro: c.AvroDeserializer, json: c.JsonDeserializer, protobuf: c.ProtobufDeserializer }
  return {
    async write(topic, version, order) {
      if (topic === 'protobuf') {
        const type = createFileRegistry(fromBinary(FileDescriptorSetSchema, readFileSync(`${folder}/order${version}.pb`))).getMessage(messageName)
        const config = { autoRegisterSchemas: mode !== 'latest', useLatestVersion: mode === 'latest', registry: createMutableRegistry(type) }
        return new c.ProtobufSerializer(client, c.SerdeType.VALUE, config).serialize(topic, create(type, order))
      }
      const { type, extension, reference } = formats[topic]
      await client.register('money.' + extension, { schemaType: type, schema: text('money.' + extension) }, false)
      const references = [{ name: reference, subject: 'money.' + extension, version: 1 }]
      const useSchemaId = await client.register(topic + '-value', { schemaType: type, schema: text(`order${version}.${extension}`), references }, false)
      return new (topic === 'avro' ? c.AvroSerializer : c.JsonSerializer)(client, c.SerdeType.VALUE, { useSchemaId }).serialize(topic, order)
    },
    read: (topic, data) => new readers[topic](client, c.SerdeType.VALUE, {}).deserialize(topic, data),
  }
}

/** @returns {Client} */
function kafkajs() {
  const { SchemaRegistry } = load('@kafkajs/confluent-schema-registry')
  const connect = () => new SchemaRegistry({ host: url, agent, auth: { username, password } })
  const registry = connect()
  return {
    async write(topic, version, order) {
      const { type, extension, reference } = formats[topic]
      await registry.register({ type, schema: text('money.' + extension) }, { subject: 'money.' + extension })
      // This client does not know the well-known types.
      const schema = text(`order${version}.${extension}`).replaceAll(/^.*google.protobuf.*$/gm, '')
      const subject = (topic === 'protobuf' ? 'kafkajs' : topic) + '-value'
      const { id } = await registry.register({ type, schema, references: [{ name: reference, subject: 'money.' + extension, version: 1 }] }, { subject })
      return registry.encode(id, order)
    },
    read: (_, data) => connect().decode(data),
  }
}

const client = which === 'kafkajs' ? kafkajs() : confluent()
for (const version of [1, 2]) {
  for (const topic of Object.keys(formats)) {
    const data = await client.write(topic, version, { id: version, price: { cents: 250 }, ...(version === 2 && { note: 'n' }) })
    console.log('wrote', which === 'kafkajs' && topic === 'protobuf' ? 'kafkajs' : topic, data.toString('hex'))
  }
}
for (const line of readFileSync(0, 'utf8').split('\n').filter(Boolean)) {
  const [topic, data] = line.split(' ')
  const order = await client.read(topic, Buffer.from(data, 'hex'))
  if (order.$typeName && order.$typeName !== 'shop.Order') {
    console.log('read', order.$typeName)
  } else {
    console.log('read', order.id, order.price.cents, order.note || '-')
  }
}
agent.destroy()
