/** Types that make the compiler report a field that a conversion has forgotten. They cost nothing at run time. */

/** The result of a conversion. It must name its optional fields too, except for those in `LeftOut`. */
export type Complete<Shape, LeftOut extends keyof Shape = never> = {
  [Field in Exclude<keyof Shape, LeftOut>]: Shape[Field];
};

/**
 * The input of a conversion: the type `Shape` itself. It compiles only if each field of `Shape` has a namesake in `Carried`,
 * which are the names in the result, or is listed in `Others`: the fields that are left out or carried under another name.
 */
export type Exhaustive<
  Shape extends {
    [Field in Forgotten<Exclude<keyof Shape, Others>, Carried>]?: 'carried, or listed as left out';
  },
  Carried,
  Others extends keyof Shape = never,
> = Shape;

type Forgotten<Field, Carried> = Field extends string
  ? Stem<Field> extends Stem<Carried>
    ? never
    : Field
  : never;

/** Removes spelling and unit from a name: `nominalWall`, `nominalAt`, `nominal_at` and `Gearmesh-Nominal` are namesakes. */
type Stem<Name> = string extends Name
  ? never
  : Name extends `Gearmesh-${infer Header}`
    ? Uncapitalize<Header>
    : Name extends `${infer Head}_${infer Tail}`
      ? Stem<`${Head}${Capitalize<Tail>}`>
      : Name extends `${infer Head}${'At' | 'Ms' | 'Wall'}`
        ? Stem<Head>
        : Name;
