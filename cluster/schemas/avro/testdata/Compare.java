import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import org.apache.avro.AvroRuntimeException;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/** Reads a pair of schemas from each line, and prints what Apache Avro makes of it. See java_test.go. */
public final class Compare {
  private Compare() {}

  private record Parsed(Schema schema, String text) {}

  /** Answers each line of the standard input. */
  public static void main(String[] args) throws IOException {
    ObjectMapper json = new ObjectMapper();
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    PrintStream out = new PrintStream(System.out, false, StandardCharsets.UTF_8);
    for (String line = in.readLine(); line != null; line = in.readLine()) {
      JsonNode pair = json.readTree(line);
      Parsed first = parse(pair.get(0));
      Parsed second = parse(pair.get(1));
      out.println(json.writeValueAsString(Map.of(
          "Texts", List.of(first.text(), second.text()),
          "CanRead", List.of(canRead(first.schema(), second.schema()), canRead(second.schema(), first.schema())))));
    }
    out.flush();
  }

  @SuppressWarnings("deprecation") // No other method prints referenced types by name.
  private static Parsed parse(JsonNode source) {
    Schema.Parser parser = new Schema.Parser().setValidateDefaults(false);
    for (JsonNode reference : source.get("References")) {
      parser.parse(reference.get("Text").textValue());
    }
    List<Schema> referenced = List.copyOf(parser.getTypes().values());
    Schema schema = parser.parse(source.get("Text").textValue());
    return new Parsed(schema, schema.toString(referenced, false));
  }

  private static boolean canRead(Schema reader, Schema writer) {
    try {
      return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType()
          == SchemaCompatibility.SchemaCompatibilityType.COMPATIBLE;
    } catch (AvroRuntimeException e) {
      if (e.getMessage().contains("matches multiple fields")) {
        return false;
      }
      throw e;
    }
  }
}
