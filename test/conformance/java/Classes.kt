// Prints, for each class, its JSON and what the default mapper reads from that JSON and from the other forms.
import com.fasterxml.jackson.annotation.JsonProperty
import gearmesh.FakeGearmesh
import gearmesh.JobType

data class AllDefaults(val table: String = "", val isDryRun: Boolean = false, val xPos: Int = 0)
data class NoDefaults(val to: String, val isUrgent: Boolean)
data class Single(val to: String)
data class Mutable(var isDryRun: Boolean = false)
data class Twins(val isExpress: Boolean, val express: String)
class Cents(amount: Int = 0) {
  val amount = amount * 100
  override fun toString() = "Cents($amount)"
}
data class Hidden(internal val count: Int = 0)
data class Needed(internal val count: Int)
data class Digit(var is2fa: Boolean = false)
data class Private(val table: String = "", private val dryRun: Boolean = false)
data class Shared(val table: String = "", @JsonProperty private val dryRun: Boolean = false)
data class Derived(val to: String = "") {
  val length by lazy { to.length }
}
data class SomeDefaults(val to: String, val tries: Int = 3)
data class Renamed(@JsonProperty("mail_to") val to: String?, val isUrgent: Boolean?)
@JvmInline value class Id(val text: String)
data class Special(val id: Id, val isbn: String, val isOf: String)

fun show(value: Any, vararg others: String) = FakeGearmesh().use { fake ->
  val type = JobType.of("own", value.javaClass, Void::class.java)
  runCatching { fake.client().submit(type, value) }.onFailure {
    return@use println("refused: " + (Regex("value\\S* would|jackson-module-kotlin").find("$it")?.value ?: it))
  }
  val written = fake.specs(type)[0].payload.toStringUtf8().replace('"', '\'')
  for ((index, json) in listOf(written, *others).withIndex()) {
    fake.client().submit(JobType.of("$index", ByteArray::class.java, Void::class.java), json.replace('\'', '"').toByteArray())
    val read = runCatching { fake.inputs(JobType.of("$index", value.javaClass, Void::class.java))[0] }
    println("$json ${read.getOrElse { if ("jackson-module-kotlin" in "$it") "needs the module" else "rejected" }}")
  }
}

fun main(modules: Array<String>) {
  show(AllDefaults("users", true, 1), "{'isDryRun':true,'xPos':1}")
  show(NoDefaults("ada", true), "{'to':'ada','isUrgent':true}", "{}", "{'to':'ada'}")
  show(Single("ada"), "'ada'")
  show(Mutable(true))
  show(Twins(true, "y"))
  show(Cents(5))
  show(Hidden(1))
  show(Needed(1))
  show(Digit(true))
  show(Private("users", true))
  show(Derived("ada"))
  show(SomeDefaults("ada", 1), "{'to':'ada'}")
  if (modules.isEmpty()) return
  show(Renamed("ada", true), "{'to':'ada'}")
  show(Shared("users", true))
  show(Special(Id("7"), "a", "b"))
}
