// A member of a group that prints the value of each record, until its standard input ends.
// Arguments: DIRECTORY BOOTSTRAP GROUP TOPIC PROTOCOL. The client is installed in DIRECTORY.
const [directory, bootstrap, groupId, topic, groupProtocol] = process.argv.slice(2)
const { Consumer, stringDeserializers } = await import(directory + '/node_modules/@platformatic/kafka/dist/index.js')

const consumer = new Consumer({ clientId: 'member', bootstrapBrokers: [bootstrap], groupId, groupProtocol, deserializers: stringDeserializers, maxWaitTime: 100 })
const stream = await consumer.consume({ topics: [topic], mode: 'committed', fallbackMode: 'earliest', autocommit: true })
stream.on('data', (/** @type {{value: string}} */ record) => console.log(record.value))
process.stdin.resume().on('end', async () => {
  await stream.close()
  await consumer.close(true)
})
