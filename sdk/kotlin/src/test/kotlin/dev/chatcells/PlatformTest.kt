// The library stays within Java 8, and within the JDK classes that Android has.
package dev.chatcells

import java.io.File
import java.lang.classfile.ClassFile
import java.lang.classfile.constantpool.ClassEntry
import kotlin.test.Test
import kotlin.test.assertEquals

/**
 * The compiler limits the library to Java 8's API, of which Android has only a part. Add a class to `jdk-classes.txt` only if Android's
 * reference lists it, and the members in use, for API level 26.
 */
class PlatformTest {
    private val classes = File("target/classes").walk().filter {
        it.extension == "class"
    }.map { ClassFile.of().parse(it.toPath()) }.toList()

    @Test
    fun `the bytecode is that of Java 8`() {
        assertEquals(setOf(ClassFile.JAVA_8_VERSION), classes.map { it.majorVersion() }.toSet())
    }

    @Test
    fun `the library uses exactly the listed platform classes`() {
        val libraries = listOf("dev/chatcells/", "kotlin/", "kotlinx/", "okhttp3/", "okio/")
        val used = classes.flatMap { it.constantPool().filterIsInstance<ClassEntry>() }
            .map { it.asInternalName().replace(Regex("""^\[+(L(.*);|.)$"""), "$2") }
            .filter { name -> name.isNotEmpty() && libraries.none(name::startsWith) }
        assertEquals(File("jdk-classes.txt").readLines(), used.distinct().sorted())
    }
}
